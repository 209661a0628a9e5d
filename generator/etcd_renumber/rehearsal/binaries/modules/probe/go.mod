module etcd-renumber/rehearsal/probe

go 1.26.0

tool etcd-renumber/rehearsal/probe

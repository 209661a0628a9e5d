// The lab's workload. It answers on port 8080 and connects to a list of targets five times a second.
//
// Usage: probe [DIRECTORY] | --listen ADDRESS | --client | --webhook
//
// DIRECTORY/targets has one target per line: "KIND NAME HOST:PORT". The file is read again before
// every round. Each attempt appends "ok SECONDS KIND NAME" or "failed SECONDS KIND NAME ERROR" to
// DIRECTORY/results. SECONDS is the start of the attempt on the monotonic clock, which all nodes
// share. Without DIRECTORY, the program only answers.
//
// A target can have several addresses, separated by commas. One answer is then enough.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"flag"
	"fmt"
	"log"
	"net"
	"net/netip"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"
	"unsafe"
)

const (
	interval  = 200 * time.Millisecond
	timeout   = 950 * time.Millisecond
	greeting  = "probe\n"
	clusterCA = "/var/run/secrets/kubernetes.io/serviceaccount/ca.crt"
)

func main() {
	version := flag.Bool("version", false, "print the program's name")
	listen := flag.String("listen", ":8080", "answer on this address")
	client := flag.Bool("client", false, "be ready only while DATABASE_ADDRESS answers")
	webhook := flag.Bool("webhook", false, "be an admission webhook")
	flag.Parse()
	switch {
	case *version:
		fmt.Println("probe")
		return
	case *client:
		go serveReadiness(os.Getenv("DATABASE_ADDRESS"))
	case *webhook:
		go serveWebhook()
	default:
		go serve(*listen)
	}
	if flag.NArg() > 0 {
		go probe(flag.Arg(0))
	}
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGINT, syscall.SIGTERM)
	<-stop
}

func serve(address string) {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		log.Fatal(err)
	}
	for {
		if connection, err := listener.Accept(); err == nil {
			connection.Write([]byte(greeting))
			connection.Close()
		}
	}
}

func probe(directory string) {
	flags := os.O_APPEND | os.O_CREATE | os.O_WRONLY
	results, err := os.OpenFile(filepath.Join(directory, "results"), flags, 0o644)
	if err != nil {
		log.Fatal(err)
	}
	// The lab reads the address from this file, so that it does not depend on the API.
	err = os.WriteFile(filepath.Join(directory, "address"), []byte(os.Getenv("POD_IP")), 0o644)
	if err != nil {
		log.Fatal(err)
	}
	for range time.Tick(interval) {
		// A missing file means that nothing is being measured.
		targets, _ := os.ReadFile(filepath.Join(directory, "targets"))
		for line := range strings.Lines(string(targets)) {
			if fields := strings.Fields(line); len(fields) == 3 {
				go attempt(results, fields[0], fields[1], fields[2])
			}
		}
	}
}

func attempt(results *os.File, kind, name, address string) {
	started := monotonicSeconds()
	var err error
	switch kind {
	case "api":
		err = connect(address, expectAPIServer)
	case "upstream-dns":
		_, err = resolve(address)
	default:
		err = connectToAny(strings.Split(address, ","))
	}
	if err != nil {
		fmt.Fprintf(results, "failed %.3f %s %s %q\n", started, kind, name, err)
	} else {
		fmt.Fprintf(results, "ok %.3f %s %s\n", started, kind, name)
	}
}

// connectToAny tries all addresses at the same time, and succeeds as soon as one answers.
func connectToAny(addresses []string) error {
	outcomes := make(chan error, len(addresses))
	for _, address := range addresses {
		go func() { outcomes <- connect(address, expectGreeting) }()
	}
	var failures []string
	for range addresses {
		err := <-outcomes
		if err == nil {
			return nil
		}
		failures = append(failures, err.Error())
	}
	return errors.New(strings.Join(failures, ", "))
}

// connect opens a new connection. A connection that is open may answer late on a busy machine.
func connect(address string, check func(net.Conn) error) error {
	target, err := resolve(address)
	if err != nil {
		return err
	}
	connection, err := dial(target)
	if err != nil {
		return fmt.Errorf("connect to %s: %w", target, err)
	}
	defer connection.Close()
	connection.SetDeadline(time.Now().Add(5 * time.Second))
	return check(connection)
}

// resolve gives up before the resolver's first retransmission, so a lost query counts as a failure.
func resolve(address string) (netip.AddrPort, error) {
	if target, err := netip.ParseAddrPort(address); err == nil {
		return target, nil
	}
	host, port, _ := net.SplitHostPort(address)
	limit, cancel := context.WithTimeout(context.Background(), 4*time.Second)
	defer cancel()
	// A shared resolver merges concurrent lookups, so one lost query would fail several attempts.
	found, err := new(net.Resolver).LookupNetIP(limit, "ip", host)
	if err != nil {
		return netip.AddrPort{}, err
	}
	return netip.ParseAddrPort(net.JoinHostPort(found[0].Unmap().String(), port))
}

// dial gives up before TCP's first retransmission, so a lost SYN counts as a failure. The kernel
// applies this timeout. One of Go's own would also expire while this process waits for a processor.
func dial(target netip.AddrPort) (net.Conn, error) {
	family, port := syscall.AF_INET6, int(target.Port())
	var peer syscall.Sockaddr = &syscall.SockaddrInet6{Addr: target.Addr().As16(), Port: port}
	if target.Addr().Is4() {
		family, peer = syscall.AF_INET, &syscall.SockaddrInet4{Addr: target.Addr().As4(), Port: port}
	}
	socket, err := syscall.Socket(family, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	file := os.NewFile(uintptr(socket), "socket")
	defer file.Close()
	limit := syscall.NsecToTimeval(timeout.Nanoseconds())
	syscall.SetsockoptTimeval(socket, syscall.SOL_SOCKET, syscall.SO_SNDTIMEO, &limit)

	for err = syscall.EINTR; err == syscall.EINTR; {
		err = syscall.Connect(socket, peer)
	}
	switch err {
	case nil, syscall.EISCONN:
		return net.FileConn(file)
	case syscall.EINPROGRESS, syscall.EALREADY:
		return nil, os.ErrDeadlineExceeded
	}
	return nil, err
}

func expectGreeting(connection net.Conn) error {
	answer, err := bufio.NewReader(connection).ReadString('\n')
	if err == nil && answer != greeting {
		return fmt.Errorf("unexpected answer %q", answer)
	}
	return err
}

// expectAPIServer completes a TLS handshake and verifies the certificate, as a client in a pod does.
func expectAPIServer(connection net.Conn) error {
	certificate, err := os.ReadFile(clusterCA)
	if err != nil {
		return err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(certificate)
	config := &tls.Config{
		RootCAs:          roots,
		ServerName:       "kubernetes.default.svc",
		CurvePreferences: []tls.CurveID{tls.X25519},
	}
	return tls.Client(connection, config).Handshake()
}

func monotonicSeconds() float64 {
	const clockMonotonic = 1
	var now syscall.Timespec
	syscall.Syscall(syscall.SYS_CLOCK_GETTIME, clockMonotonic, uintptr(unsafe.Pointer(&now)), 0)
	return float64(now.Nano()) / 1e9
}

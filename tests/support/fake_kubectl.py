"""A fake of kubectl for the phases of add-ons: `fake_kubectl.py OBJECTS_FILE WORD...`.

The file has a JSON object with one entry for each "KIND/NAME". Rollouts and Calico's operator finish at once.
"""

import json
import re
import sys

# Matches one step of a JSONPath: .name, [*] or [?(@.name=="value")]
STEP = re.compile(r'\.(\w+)|\[\*\]|\[\?\(@\.name=="([^"]+)"\)\]')
OPERATOR_METHODS = {'{"kubernetes": "NodeInternalIP"}': "kubernetes-internal-ip", '{"firstFound": true}': "first-found"}


def evaluate(path, values):
    for key, name in STEP.findall(path):
        if key:
            values = [value[key] for value in values if key in value]
        else:
            values = [item for value in values for item in value if not name or item["name"] == name]
    return " ".join(value if isinstance(value, str) else json.dumps(value, separators=(",", ":")) for value in values)


def get(objects, arguments, options):
    resource = (
        {"items": [objects["daemonset/calico-node"]]} if arguments == ["daemonsets"] else objects["/".join(arguments)]
    )
    if options["output"].startswith("jsonpath="):
        template = options["output"].removeprefix("jsonpath=")
        print(re.sub(r"\{(.*?)\}", lambda match: evaluate(match[1], [resource]), template), end="")
    else:
        print(json.dumps(resource, indent=4, sort_keys=True))


def set_variable(objects, assignment):
    container = objects["daemonset/calico-node"]["spec"]["template"]["spec"]["containers"][0]
    name, has_value, value = assignment.partition("=")
    container["env"] = [variable for variable in container["env"] if variable["name"] != name.removesuffix("-")]
    if has_value:
        container["env"].append({"name": name, "value": value})


def patch(objects, target, options):
    change = json.loads(options["patch"])
    if options["type"] == "json":
        (operation,) = change
        target["spec"]["calicoNetwork"][operation["path"].rpartition("/")[2]] = operation["value"]
        set_variable(objects, f"IP_AUTODETECTION_METHOD={OPERATOR_METHODS[json.dumps(operation['value'])]}")
    else:
        assert change["metadata"] == target["metadata"]
        target["spec"] = {key: value for key, value in (target["spec"] | change["spec"]).items() if value is not None}


def main(file, *argv):
    with open(file) as text:
        objects = json.load(text)
    options = dict(argument[2:].partition("=")[::2] for argument in argv if argument.startswith("--"))
    match [argument for argument in argv if not argument.startswith("--")]:
        case ["get", *arguments]:
            return get(objects, arguments, options)
        case ["replace"]:
            with open(options["filename"]) as text:
                objects["configmap/kube-proxy"] = json.load(text)
        case ["delete", "pod", _]:
            objects["started with"] = objects["configmap/kube-proxy"]["data"]["config.conf"]
        case ["set", "env", "daemonset/calico-node", assignment]:
            set_variable(objects, assignment)
        case ["patch", kind, name]:
            patch(objects, objects[f"{kind}/{name}"], options)
        case ["certificate", "approve", name]:
            objects["approved"].append(name)
        case arguments:
            sys.exit(f"the fake does not know: {arguments}")
    with open(file, "w") as text:
        json.dump(objects, text)


if __name__ == "__main__":
    main(*sys.argv[1:])

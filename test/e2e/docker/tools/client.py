"""Uses docker-py, and prints its observations as JSON."""
import json

import docker

IMAGE = "skein/tools:1"
api = docker.APIClient("unix:///run/skein/skein.sock", version="auto")


def finished(node):
    container = api.create_container(IMAGE, "echo hello", environment=[f"constraint:node=={node}"])
    api.start(container)
    api.wait(container)
    return container


def versions():
    """Returns a service's version before and after each of two identical updates."""
    template = docker.types.TaskTemplate(docker.types.ContainerSpec(IMAGE, ["true"]))
    service = api.create_service(template, name="py", mode=docker.types.ServiceMode("replicated", 0))
    seen = [api.inspect_service(service)["Version"]["Index"]]
    for _ in range(2):
        api.update_service(service, seen[-1], template, fetch_current_spec=True)
        seen.append(api.inspect_service(service)["Version"]["Index"])
    api.remove_service(service)
    return seen


outputs = {}
for node in ["h1", "h2"]:
    container = finished(node)
    outputs[node] = [api.attach(container, stream=False, logs=True).decode() for _ in range(20)]
    api.remove_container(container)
print(json.dumps({"outputs": outputs, "versions": versions()}))

"""The variants of the Helm chart that the tests cover, and calls of Helm."""

import json
import pathlib
import subprocess

from lib import harness, kubernetes, release

SECURE = {
    "tls": {"secretName": "holdfast-tls"},
    "auth": {"secretName": "holdfast-tokens", "identities": [
        {"name": "admin", "role": "admin"},
        {"name": "prometheus", "role": "reader"},
        {"name": "billing", "namespaces": ["default"], "allow": [{"prefix": 'Orders/"é"/', "verbs": "lock"}]}]},
}
AGENT = {"endpoints": ["holdfast.locks.svc:7420"], "caSecretName": "holdfast-tls"}
VARIANTS = {
    "trial": {"insecure": True},
    "single": {**SECURE, "server": {"resp": True, "settings": {"max_calls": 1000000, "ttl.recovery": "30s"}},
               "image": {"repository": "registry.example/holdfast", "pullSecrets": ["registry"]},
               "podLabels": {"team": "1"}, "podAnnotations": {"note": "a: b"}, "nodeSelector": {"disk": "fast"},
               "tolerations": [{"key": "locks", "operator": "Exists"}], "networkPolicy": {"clients": []}},
    "cluster": {**SECURE, "mode": "cluster",
                "etcd": {"endpoints": ["etcd.locks.svc:2379"], "tlsSecretName": "etcd-tls", "clientCertificate": True,
                         "user": "holdfast", "passwordSecretName": "etcd-password"},
                "networkPolicy": {"monitoring": [{"namespaceSelector": {"matchLabels": {"name": "monitoring"}}}]}},
    "built-in": {"mode": "cluster"},
    "agent": {"mode": "agent", "agent": AGENT},
}
# Values that fit the chart to a platform. They apply to every variant.
PLATFORM = {
    "global": {"openshift": {"enabled": True}}, "commonLabels": {"team": "1"},
    "serviceAccount": {"create": True, "annotations": {"role": "locks"}},
    "affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [
        {"matchExpressions": [{"key": "locks", "operator": "Exists"}]}]}}},
    "extraEnv": [{"name": "TZ", "value": "UTC"}], "extraVolumes": [{"name": "audit", "emptyDir": {}}],
    "extraVolumeMounts": [{"name": "audit", "mountPath": "/var/log/holdfast"}],
}
SIDECAR = {"mode": "sidecar",
           "agent": {**AGENT, "tokenSecretName": "holdfast-tokens", "tokenKey": "admin", "rulesConfigMap": "rules"}}


def run(*words, values=None, env=None):
    done = subprocess.run([kubernetes.program("helm"), *words, *(["--values", "-"] if values else [])],
                          input=json.dumps(values), capture_output=True, text=True, check=False,
                          env={"KUBECONFIG": "/nonexistent", "HOME": "/nonexistent", **(env or {})})
    return harness.Answer(done.returncode, done.stdout, done.stderr)


class Client:
    """Runs kubectl and Helm as the administrator of a kubernetes.ApiServer."""

    def __init__(self, server, folder, namespace="default"):
        self.kubeconfig = pathlib.Path(folder, "kubeconfig")
        self.kubeconfig.touch(0o600)
        self.kubeconfig.write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": {"server": f"https://{server.address}",
                                                      "certificate-authority": server.ca}}],
            "users": [{"name": "test", "user": {"token": server.token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test", "namespace": namespace}}]}))
        self.env = {"KUBECONFIG": str(self.kubeconfig), "HOME": str(folder)}

    def kubectl(self, *words, objects=None):
        done = subprocess.run([kubernetes.program("kubectl"), *words], capture_output=True, text=True, check=False,
                              input=json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}), env=self.env)
        return harness.Answer(done.returncode, done.stdout, done.stderr)

    def helm(self, *words, values=None):
        return run(*words, values=values, env=self.env)


def render(chart, values, name="holdfast", namespace="locks"):
    answer = run("template", name, chart, "--namespace", namespace, values=values)
    if answer.code != 0:
        raise AssertionError(answer)
    return release.yaml_documents(answer.out)


def of_kind(objects, kind):
    return [one for one in objects if one["kind"] == kind]


def make_parent_chart(folder, chart):
    """Returns a chart with the Deployment that the manual shows for the sidecar."""
    parent = pathlib.Path(folder, "worker")
    for name in ("charts", "templates"):
        (parent / name).mkdir(parents=True)
    (parent / "charts" / chart.name).write_bytes(chart.read_bytes())
    (parent / "Chart.yaml").write_text(json.dumps({"apiVersion": "v2", "name": "worker", "version": "1.0.0",
                                                   "dependencies": [{"name": "holdfast", "version": release.VERSION}]}))
    page = (release.CHECKOUT / "docs/operating/kubernetes.md").read_text("utf-8")
    (parent / "templates/worker.yaml").write_text(page.partition("```yaml\napiVersion: apps/v1\n")[2]
                                                  .partition("```")[0] + "apiVersion: apps/v1\n")
    return parent

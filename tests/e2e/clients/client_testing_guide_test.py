"""Follows docs/guides/testing.md in a project that has the Python, TypeScript and Go libraries installed."""

import os
import pathlib
import subprocess

from clients import drivers
from lib import harness
from manual import run_page

GUIDE = pathlib.Path(harness.REPOSITORY, "docs/guides/testing.md")


class Guide(harness.TestCase):
    def install_libraries(self, project):
        """Returns the variables with which the project's tools find them."""
        drivers.run_tool("/usr/bin/python3", "-m", "pip", "--isolated", "install", "--no-index", "--no-build-isolation",
                         "--no-cache-dir", "--no-compile", "--target", self.path("site"),
                         drivers.copy_library("python", self.folder, None), cwd=self.folder)
        (project / "node_modules").mkdir()
        package = drivers.build_typescript(self.folder, None).env["CONFORMANCE_LIBRARY"]
        (project / "node_modules/holdfast-client").symlink_to(package)
        (project / "go.mod").write_text("module jobs\ngo 1.19\nrequire example.com/holdfast v0.0.0\n"
                                        f"replace example.com/holdfast => {drivers.CLIENTS}/go\n")
        return {"PYTHONPATH": self.path("site"), "GOPROXY": "off", "GOFLAGS": "-trimpath -buildvcs=false"}

    def test_the_examples_pass(self):
        project = pathlib.Path(self.path("project"))
        project.mkdir()
        # Debian's Python has pytest. The guide promises that the developer's own variables have no effect.
        path = os.pathsep.join([os.path.dirname(harness.BINARY), "/usr/bin", os.environ["PATH"]])
        env = {**harness.clean_environment(), **self.install_libraries(project), "PATH": path,
               "HOLDFAST_NAMESPACE": "missing", "HOLDFAST_TOKEN_FILE": self.path("missing")}
        steps, script = run_page.make_script(GUIDE.read_text("utf-8"))
        done = subprocess.run(["bash", "-c", script], cwd=project, env=env, stdin=subprocess.DEVNULL, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, start_new_session=True, check=False)
        run_page.compare(steps, done.stdout, done.returncode)


if __name__ == "__main__":
    harness.main()

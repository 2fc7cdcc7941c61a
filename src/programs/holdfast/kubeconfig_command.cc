// The `holdfast kubeconfig` command, which writes the file that points a Kubernetes client at the
// Lease API of Holdfast.
#include <memory>
#include <string>

#include <absl/strings/escaping.h>
#include <fmt/format.h>
#include <nlohmann/json.hpp>
#include <sys/stat.h>

#include "client/connect/service.h"
#include "common/base/errors.h"
#include "common/base/names.h"
#include "common/base/status_macros.h"
#include "common/base/text_file.h"
#include "programs/holdfast/verbs.h"

namespace holdfast::cli {
namespace {

struct KubeconfigFlags {
  std::string url;
  std::string file;
};

// A JSON string is also a YAML string, whatever characters it has.
std::string YamlEntry(const char* key, const std::string& value) {
  return fmt::format(
      "    {}: {}\n", key,
      nlohmann::json(value).dump(-1, ' ', false, nlohmann::json::error_handler_t::replace));
}

// Embeds a file, so that the kubeconfig can be stored as a single Secret.
Status AddFileEntry(const char* key, const char* flag, const std::string& path, std::string& yaml) {
  if (path.empty()) {
    return {};
  }
  const Result<std::string> text = ReadTextFile(path);
  if (!text.ok()) {
    return InvalidArgument(flag, "a readable file", text.error().message);
  }
  if (text->find("-----BEGIN ") == std::string::npos) {
    return InvalidArgument(flag, "a PEM file", path + " is not a PEM file");
  }
  yaml += YamlEntry(key, absl::Base64Escape(*text));
  return {};
}

Result<std::string> ChooseServerUrl(const std::string& given,
                                    const client::ClientOptions& options) {
  const bool has_secrets = options.tls || !options.token.empty();
  const std::string first = options.endpoints.front();
  const std::size_t scheme = first.find("://");
  const std::string url = given.empty()
                              ? (options.tls ? "https://" : "http://") +
                                    first.substr(scheme == std::string::npos ? 0 : scheme + 3)
                              : given;
  const std::string_view host = std::string_view(url).substr(url.find("//") + 2);
  if ((!url.starts_with("https://") && !url.starts_with("http://")) || host.empty() ||
      host.front() == '/' || host.starts_with("unix:") ||
      host.find(' ') != std::string_view::npos) {
    return InvalidArgument("URL", "https://HOST:PORT or http://HOST:PORT",
                           names::Quoted(url) + " is not the URL of a Holdfast server");
  }
  if (has_secrets && url.starts_with("http://")) {
    return InvalidArgument("URL", "https://HOST:PORT",
                           "Kubernetes clients send no token or certificate without TLS");
  }
  return url;
}

Result<std::string> MakeKubeconfig(const KubeconfigFlags& flags, const Connection& connection) {
  HF_ASSIGN_OR_RETURN(const client::ClientOptions options, OptionsOf(connection));
  if (connection.cert.empty() != connection.key.empty()) {
    return InvalidArgument("cert", "--cert and --key together", "--cert and --key need each other");
  }
  const std::string name_space = connection.name_space.empty() ? "default" : connection.name_space;
  HF_ASSIGN_OR_RETURN(const std::string url, ChooseServerUrl(flags.url, options));
  HF_RETURN_IF_ERROR(names::ValidateNamespace(name_space));
  std::string cluster = YamlEntry("server", url);
  if (url.starts_with("http://")) {
    cluster += "    insecure-skip-tls-verify: true\n";  // The JavaScript client insists on this.
  }
  std::string user = options.token.empty() ? "" : YamlEntry("token", options.token);
  for (const Status& added :
       {AddFileEntry("certificate-authority-data", "ca", connection.ca, cluster),
        AddFileEntry("client-certificate-data", "cert", connection.cert, user),
        AddFileEntry("client-key-data", "key", connection.key, user)}) {
    HF_RETURN_IF_ERROR(added);
  }
  return fmt::format(
      "apiVersion: v1\nkind: Config\ncurrent-context: holdfast\n"
      "clusters:\n- name: holdfast\n  cluster:\n{}"
      "users:\n- name: holdfast\n  user:{}"
      "contexts:\n- name: holdfast\n  context:\n    cluster: holdfast\n    user: holdfast\n{}",
      cluster, user.empty() ? " {}\n" : "\n" + user, YamlEntry("namespace", name_space));
}

int WriteKubeconfig(const KubeconfigFlags& flags, const Invocation& invocation) {
  const Result<std::string> text = MakeKubeconfig(flags, invocation.connection);
  if (!text.ok()) {
    return Fail(invocation, text.error());
  }
  if (flags.file.empty() || flags.file == "-") {
    PrintRaw(*text);
    return kDone;
  }
  // The file has the credentials. An existing one is not replaced, as it may be the user's own
  // kubeconfig, or readable by others.
  if (struct stat existing{}; lstat(flags.file.c_str(), &existing) == 0) {
    return Fail(invocation, InvalidArgument("file", "a new file", flags.file + " already exists"));
  }
  umask(S_IRWXG | S_IRWXO);
  if (const Status written = WriteFile(flags.file, *text); !written.ok()) {
    return Fail(invocation, written.error());
  }
  Print(invocation.format, {{"file", flags.file}});
  return kDone;
}

}  // namespace

void AddKubeconfigCommand(CommandLine& line) {
  const auto flags = std::make_shared<KubeconfigFlags>();
  line.OnService("kubeconfig", "Elections",
                 "Write a kubeconfig with which Kubernetes clients use Holdfast's Lease API. It "
                 "contains the namespace, the token and the certificates of the options below. "
                 "The command does not contact the server.")
      .Text("URL", flags->url, "The server's URL (the first endpoint)")
      .Path("--file", flags->file,
            "Create this file, which only you can read, instead of printing the kubeconfig")
      .Example("holdfast kubeconfig --file holdfast.kubeconfig")
      .Example(
          "holdfast kubeconfig https://holdfast.example.com:7420 --namespace controllers "
          "--ca ca.pem --token-file east.token")
      .Exits({})
      .Run([flags](const Invocation& invocation) { return WriteKubeconfig(*flags, invocation); });
}

}  // namespace holdfast::cli

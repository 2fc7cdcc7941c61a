#include "service/cluster/bootstrap/api_server.h"

#include <array>
#include <cstdlib>
#include <ctime>
#include <memory>

#include <absl/strings/numbers.h>
#include <absl/strings/strip.h>
#include <fmt/core.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509_vfy.h>
#include <yaml-cpp/yaml.h>

#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "common/base/token_file.h"
#include "common/tls/trust_anchors.h"

namespace holdfast::cluster {
namespace {

constexpr const char* kAccountFolder = "/var/run/secrets/kubernetes.io/serviceaccount/";
constexpr int kTimeoutSeconds = 15;
constexpr int kPollMillis = 50;
constexpr std::size_t kResponseBytesMax = std::size_t{8} << 20U;

std::string ReadVariable(const char* name) {
  // NOLINTNEXTLINE(concurrency-mt-unsafe): the program never changes its environment
  const char* value = std::getenv(name);
  return value == nullptr ? "" : value;
}

Result<ApiServer> ReadKubeconfig(const std::string& path) {
  try {
    const YAML::Node file = YAML::LoadFile(path);
    const auto find = [&](const std::string& kind, const YAML::Node& name) {
      for (const YAML::Node& entry : file[kind + "s"]) {
        if (entry["name"].as<std::string>() == name.as<std::string>()) {
          return entry[kind];
        }
      }
      return YAML::Node();
    };
    const YAML::Node context = find("context", file["current-context"]);
    const YAML::Node cluster = find("cluster", context["cluster"]);
    const auto url = cluster["server"].as<std::string>();
    return ApiServer{std::string(absl::StripPrefix(url, "https://")),
                     cluster["certificate-authority"].as<std::string>(),
                     find("user", context["user"])["token"].as<std::string>()};
  } catch (const YAML::Exception& error) {
    return InvalidArgument("KUBECONFIG", "a context with a token and a certificate-authority",
                           fmt::format("cannot use {}: {}", path, error.what()));
  }
}

Error DescribeFailure(const std::string& address) {
  const char* reason = ERR_reason_error_string(ERR_peek_last_error());
  ERR_clear_error();
  return UnavailableError(fmt::format("cannot call the API server at {}: {}", address,
                                      reason == nullptr ? "the connection has failed" : reason));
}

// Some platforms route by the server name of the handshake, which must not be an IP address.
bool ExpectHost(SSL* session, const char* host) {
  if (host == nullptr || X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(session), host) == 1) {
    return host != nullptr;
  }
  std::string name = host;
  return SSL_set1_host(session, host) == 1 && SSL_ctrl(session, SSL_CTRL_SET_TLSEXT_HOSTNAME,
                                                       TLSEXT_NAMETYPE_host_name, name.data()) == 1;
}

// Returns all that the server sends until it closes the connection.
Result<std::string> Exchange(const ApiServer& server, const std::string& request) {
  const std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)> context(SSL_CTX_new(TLS_client_method()),
                                                                  SSL_CTX_free);
  if (context == nullptr || SSL_CTX_load_verify_file(context.get(), server.ca_file.c_str()) != 1) {
    return DescribeFailure(server.address).WithContext(server.ca_file);
  }
  SSL_CTX_set_verify(context.get(), SSL_VERIFY_PEER, nullptr);
  tls::AllowIntermediateAnchors(context.get());
  const std::unique_ptr<BIO, decltype(&BIO_free_all)> stream(BIO_new_ssl_connect(context.get()),
                                                             BIO_free_all);
  SSL* session = nullptr;
  const std::time_t deadline = std::time(nullptr) + kTimeoutSeconds;
  if (stream == nullptr || BIO_get_ssl(stream.get(), &session) != 1 ||
      BIO_set_conn_hostname(stream.get(), server.address.c_str()) != 1 ||
      !ExpectHost(session, BIO_get_conn_hostname(stream.get())) ||
      BIO_do_connect_retry(stream.get(), kTimeoutSeconds, kPollMillis) != 1) {
    return DescribeFailure(server.address);
  }
  const auto may_retry = [&] {
    return BIO_should_retry(stream.get()) && BIO_wait(stream.get(), deadline, kPollMillis) == 1;
  };
  std::size_t count = 0;
  for (std::string_view rest = request; !rest.empty();) {
    if (BIO_write_ex(stream.get(), rest.data(), rest.size(), &count) == 1) {
      rest.remove_prefix(count);
    } else if (!may_retry()) {
      return DescribeFailure(server.address);
    }
  }
  std::string response;
  for (std::array<char, 4096> buffer{}; response.size() < kResponseBytesMax;) {
    if (BIO_read_ex(stream.get(), buffer.data(), buffer.size(), &count) == 1) {
      response.append(buffer.data(), count);
    } else if (!may_retry()) {
      break;  // A response that was cut off is not valid JSON.
    }
  }
  return response;
}

}  // namespace

Result<ApiServer> ApiServer::Find() {
  const std::string host = ReadVariable("KUBERNETES_SERVICE_HOST");
  if (const std::string path = ReadVariable("KUBECONFIG"); host.empty()) {
    return path.empty() ? NotFoundError("this command must run in a pod, or with KUBECONFIG")
                        : ReadKubeconfig(path);
  }
  HF_ASSIGN_OR_RETURN(const std::string token,
                      ReadTokenFile(std::string(kAccountFolder) + "token"));
  return ApiServer{(host.find(':') == std::string::npos ? host : "[" + host + "]") + ":" +
                       ReadVariable("KUBERNETES_SERVICE_PORT"),
                   std::string(kAccountFolder) + "ca.crt", token};
}

Result<ApiServer::Response> ApiServer::Send(const std::string& method, const std::string& target,
                                            const std::string& content_type,
                                            const std::string& body) const {
  // With HTTP/1.0, the response has no chunks.
  const std::string request =
      fmt::format("{} {} HTTP/1.0\r\nHost: {}\r\nAuthorization: Bearer {}\r\n", method, target,
                  address, token) +
      (body.empty() ? "\r\n"
                    : fmt::format("Content-Type: {}\r\nContent-Length: {}\r\n\r\n{}", content_type,
                                  body.size(), body));
  HF_ASSIGN_OR_RETURN(const std::string text, Exchange(*this, request));
  Response response;
  const std::size_t head = text.find("\r\n\r\n");
  if (head == std::string::npos ||
      !absl::SimpleAtoi(text.substr(text.find(' ') + 1, 3), &response.status)) {
    return DescribeFailure(address);
  }
  response.body = text.substr(head + 4);
  return response;
}

}  // namespace holdfast::cluster

#include "service/cluster/bootstrap/objects.h"

#include <absl/strings/escaping.h>
#include <fmt/core.h>
#include <nlohmann/json.hpp>

#include "common/base/errors.h"
#include "common/base/id.h"
#include "common/base/status_macros.h"

namespace holdfast::cluster {
namespace {

using Json = nlohmann::json;
using Kind = KubernetesObjects::Kind;

Error DescribeRefusal(const ApiServer::Response& response) {
  const Json status = Json::parse(response.body, nullptr, false);
  const bool has_message = status.contains("message") && status["message"].is_string();
  return UnavailableError(fmt::format("the API server responds with {}: {}", response.status,
                                      has_message ? status["message"].get<std::string>() : ""));
}

}  // namespace

std::string KubernetesObjects::PathOf(Kind kind, const std::string& name) const {
  return fmt::format("/api/v1/namespaces/{}/{}/{}", namespace_,
                     kind == Kind::kSecret ? "secrets" : "configmaps", name);
}

Result<std::optional<KubernetesObject>> KubernetesObjects::Read(Kind kind,
                                                                const std::string& name) const {
  HF_ASSIGN_OR_RETURN(const ApiServer::Response response, server_.Send("GET", PathOf(kind, name)));
  try {
    const Json body = Json::parse(response.body);
    if (response.status == 404 && body.at("details").at("name") == name) {
      return std::optional<KubernetesObject>();
    }
    if (response.status != 200) {
      return DescribeRefusal(response);
    }
    const Json& metadata = body.at("metadata");
    KubernetesObject object{body.value("data", Entries()), metadata.value("annotations", Entries()),
                            metadata.at("resourceVersion"), body.value("immutable", false)};
    for (auto& [key, value] : object.data) {
      if (kind == Kind::kSecret && !absl::Base64Unescape(std::string(value), &value)) {
        return CorruptError(fmt::format("the key {} of the secret {} is not Base64", key, name));
      }
    }
    return std::optional(std::move(object));
  } catch (const Json::exception&) {
    return DescribeRefusal(response).WithContext("cannot read " + name);
  }
}

Status KubernetesObjects::Write(Kind kind, const std::string& name,
                                const std::optional<KubernetesObject>& current,
                                const KubernetesObject& wanted) const {
  Json body = {{"apiVersion", "v1"},
               {"kind", kind == Kind::kSecret ? "Secret" : "ConfigMap"},
               {"metadata", {{"name", name}, {"annotations", wanted.annotations}}}};
  std::string target = PathOf(kind, name) + "?fieldManager=holdfast";
  if (current.has_value()) {
    body["metadata"]["resourceVersion"] = current->version;
    for (const auto& entry : current->data) {
      body["data"][entry.first] = nullptr;
    }
  } else {
    // A Role cannot limit a POST to certain names. A server-side apply conflicts with the values of
    // every other manager, so each attempt has its own.
    target += "-" + ToHex(RandomId());
    if (wanted.data.contains("tls.crt") && wanted.data.contains("tls.key")) {
      body["type"] = "kubernetes.io/tls";
    }
  }
  for (const auto& [key, value] : wanted.data) {
    body["data"][key] = kind == Kind::kSecret ? absl::Base64Escape(value) : value;
  }
  const char* type =
      current.has_value() ? "application/merge-patch+json" : "application/apply-patch+yaml";
  HF_ASSIGN_OR_RETURN(const ApiServer::Response response,
                      server_.Send("PATCH", target, type, body.dump()));
  return response.status / 100 == 2 ? Status() : DescribeRefusal(response);
}

}  // namespace holdfast::cluster

#include "service/kubernetes/discovery.h"

#include <nlohmann/json.hpp>

#include "service/kubernetes/json.h"
#include "service/kubernetes/status.h"

namespace holdfast::kubernetes {
namespace {

Json DescribeGroup() {
  const Json version = {{"groupVersion", kApiVersion}, {"version", "v1"}};
  return {{"name", kApiGroup}, {"versions", Json::array({version})}, {"preferredVersion", version}};
}

Json DescribeLeases() {
  return {{"name", "leases"},
          {"singularName", "lease"},
          {"namespaced", true},
          {"kind", "Lease"},
          {"verbs", Json::array({"create", "delete", "get", "list", "patch", "update", "watch"})}};
}

http::HttpResponse Document(const char* kind, const Json& members) {
  Json document = {{"kind", kind}, {"apiVersion", "v1"}};
  document.update(members);
  return ResponseOf(document);
}

}  // namespace

std::optional<http::HttpResponse> Discover(std::string_view path) {
  if (path.ends_with('/')) {
    path.remove_suffix(1);
  }
  if (path == "/version") {
    // This is the release whose API server the responses are compared with. Client libraries
    // reject a version that lacks any of these members.
    return ResponseOf({{"major", "1"},
                       {"minor", "34"},
                       {"gitVersion", "v1.34.0+holdfast-" HOLDFAST_VERSION},
                       {"gitCommit", ""},
                       {"gitTreeState", ""},
                       {"buildDate", ""},
                       {"goVersion", ""},
                       {"compiler", ""},
                       {"platform", ""}});
  }
  if (path == "/api") {
    return Document("APIVersions",
                    {{"versions", Json::array()}, {"serverAddressByClientCIDRs", Json::array()}});
  }
  if (path == "/apis") {
    return Document("APIGroupList", {{"groups", Json::array({DescribeGroup()})}});
  }
  if (path == "/apis/coordination.k8s.io") {
    return Document("APIGroup", DescribeGroup());
  }
  if (path == "/apis/coordination.k8s.io/v1") {
    return Document("APIResourceList", {{"groupVersion", kApiVersion},
                                        {"resources", Json::array({DescribeLeases()})}});
  }
  if (path == "/openapi/v2") {
    // kubectl sends no file without a schema to check it against. This is an empty schema in
    // protobuf, with which it leaves the checks to the server.
    return http::HttpResponse{.content_type = "application/octet-stream"};
  }
  return std::nullopt;
}

}  // namespace holdfast::kubernetes

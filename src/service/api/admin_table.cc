// The API methods about namespaces, the log, and the server itself.
#include "holdfast/v1/admin.pb.h"
#include "service/api/any_verb.h"

namespace holdfast::api {
namespace {

constexpr const char* kNoResp = "administration is available only over gRPC and HTTP";

}  // namespace

std::vector<Row> AdminTable() {
  return {
      {AnyVerbOf<kCreateNamespace>(), "holdfast.v1.Admin.CreateNamespace", "/v1/namespaces/create",
       Http::kPost, nullptr, kNoResp},
      {AnyVerbOf<kSetNamespace>(), "holdfast.v1.Admin.SetNamespace", "/v1/namespaces/set",
       Http::kPost, nullptr, kNoResp},
      {AnyVerbOf<kGetNamespace>(), "holdfast.v1.Admin.GetNamespace", "/v1/namespaces/get",
       Http::kGetOrPost, nullptr, kNoResp},
      {AnyVerbOf<kListNamespaces>(), "holdfast.v1.Admin.ListNamespaces", "/v1/namespaces/list",
       Http::kGetOrPost, nullptr, kNoResp},
      {AnyVerbOf<kDeleteNamespace>(), "holdfast.v1.Admin.DeleteNamespace", "/v1/namespaces/delete",
       Http::kPost, nullptr, kNoResp},
      {AnyVerbOf<kSetFeatureLevel>(), "holdfast.v1.Admin.SetFeatureLevel", "/v1/feature-level/set",
       Http::kPost, nullptr, kNoResp},
      {AnyVerbOf<kGetStatus>(), "holdfast.v1.Admin.GetStatus", "/v1/status", Http::kGetOrPost,
       nullptr, kNoResp},
      {AnyVerbOf<kStepDown>(), "holdfast.v1.Admin.StepDown", "/v1/step-down", Http::kPost, nullptr,
       kNoResp},
      {AnyVerbOf<kRemoveNode>(), "holdfast.v1.Admin.RemoveNode", "/v1/nodes/remove", Http::kPost,
       nullptr, kNoResp},
      {AnyVerbOf<kListHotResources>(), "holdfast.v1.Admin.ListHotResources", "/v1/hot-resources",
       Http::kGetOrPost, nullptr, kNoResp},
  };
}

}  // namespace holdfast::api

// Maps each quota call to its gRPC method and HTTP route.
#include "holdfast/v1/quota.pb.h"
#include "service/api/any_verb.h"
#include "service/api/quota.h"

namespace holdfast::api {
namespace {

constexpr const char* kNoRespForPools =
    "pools and quota leases are managed only over gRPC and HTTP";

}  // namespace

std::vector<Row> QuotaTable() {
  return {
      {AnyVerbOf<kSetPool>(), "holdfast.v1.Quota.SetPool", "/v1/quota/set", Http::kPost, nullptr,
       kNoRespForPools},
      {AnyVerbOf<kDropPool>(), "holdfast.v1.Quota.DropPool", "/v1/quota/drop", Http::kPost, nullptr,
       kNoRespForPools},
      {AnyVerbOf<kDescribePool>(), "holdfast.v1.Quota.DescribePool", "/v1/quota/describe",
       Http::kGetOrPost, nullptr, kNoRespForPools},
      {AnyVerbOf<kListPools>(), "holdfast.v1.Quota.ListPools", "/v1/quota/list", Http::kGetOrPost,
       nullptr, kNoRespForPools},
      {AnyVerbOf<kRenewQuota>(), "holdfast.v1.Quota.Renew", "/v1/quota/renew", Http::kPost, nullptr,
       kNoRespForPools},
      {AnyVerbOf<kLeaveQuota>(), "holdfast.v1.Quota.Leave", "/v1/quota/leave", Http::kPost, nullptr,
       kNoRespForPools},
  };
}

}  // namespace holdfast::api

// The rows of the API table for regions: the gRPC method and the HTTP route of each call.
#include "holdfast/v1/regions.pb.h"
#include "service/api/any_verb.h"
#include "service/api/regions.h"

namespace holdfast::api {

std::vector<Row> RegionTable() {
  constexpr const char* kWhyNoResp = "regions are managed only over gRPC and HTTP";
  return {
      {AnyVerbOf<kDescribeRegions>(), "holdfast.v1.Regions.DescribeRegions", "/v1/regions/describe",
       Http::kGetOrPost, nullptr, kWhyNoResp},
      {AnyVerbOf<kSteerRegions>(), "holdfast.v1.Regions.SteerRegions", "/v1/regions/steer",
       Http::kPost, nullptr, kWhyNoResp},
      {AnyVerbOf<kPlanMove>(), "holdfast.v1.Regions.PlanMove", "/v1/regions/plan-move", Http::kPost,
       nullptr, kWhyNoResp},
      {AnyVerbOf<kAliasNamespace>(), "holdfast.v1.Regions.AliasNamespace", "/v1/namespaces/alias",
       Http::kPost, nullptr, kWhyNoResp},
  };
}

}  // namespace holdfast::api

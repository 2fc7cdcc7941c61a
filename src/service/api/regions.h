// The API calls of regions. Each converts between its protobuf messages and the core's messages, as
// the calls in convert.h do for locks.
#pragma once

#include "service/api/convert.h"

namespace holdfast::v1 {
class AliasNamespaceRequest;
class DescribeRegionsRequest;
class DescribeRegionsResponse;
class PlanMoveRequest;
class PlanMoveResponse;
class SteerRegionsRequest;
class SteerRegionsResponse;
}  // namespace holdfast::v1

namespace holdfast::api {

extern const Verb<v1::DescribeRegionsRequest, v1::DescribeRegionsResponse> kDescribeRegions;
extern const Verb<v1::SteerRegionsRequest, v1::SteerRegionsResponse> kSteerRegions;
extern const Verb<v1::PlanMoveRequest, v1::PlanMoveResponse> kPlanMove;
extern const Verb<v1::AliasNamespaceRequest, v1::NamespaceResponse> kAliasNamespace;

// Audits the reason, if the request has one.
void Prepare(const Surroundings& server, const Caller& caller,
             const v1::SteerRegionsRequest& request, EngineRequest& engine_request);

// Adds the endpoints of the global cluster, and removes the namespaces and aliases that the caller
// may not use.
void Complete(const Surroundings& server, const Caller& caller,
              const v1::DescribeRegionsRequest& request, v1::DescribeRegionsResponse& response);

}  // namespace holdfast::api

// The quota calls of the API, for all fronts. convert.h has the calls for locks.
#pragma once

#include "service/api/convert.h"

namespace holdfast::v1 {
class DescribePoolRequest;
class DropPoolRequest;
class DropPoolResponse;
class LeaveQuotaRequest;
class LeaveQuotaResponse;
class ListPoolsRequest;
class ListenRequest;
class ListPoolsResponse;
class PoolDescription;
class RenewQuotaRequest;
class RenewQuotaResponse;
class SetPoolRequest;
class SetPoolResponse;
}  // namespace holdfast::v1

namespace holdfast::api {

extern const Verb<v1::SetPoolRequest, v1::SetPoolResponse> kSetPool;
extern const Verb<v1::DropPoolRequest, v1::DropPoolResponse> kDropPool;
extern const Verb<v1::DescribePoolRequest, v1::PoolDescription> kDescribePool;
extern const Verb<v1::ListPoolsRequest, v1::ListPoolsResponse> kListPools;
extern const Verb<v1::RenewQuotaRequest, v1::RenewQuotaResponse> kRenewQuota;
extern const Verb<v1::LeaveQuotaRequest, v1::LeaveQuotaResponse> kLeaveQuota;

// Validates an agent's request to listen for offers, and returns a query that checks that its
// namespace exists.
Result<EngineRequest> ReadListen(v1::ListenRequest& request);

// Audits the reason, if the request has one.
void Prepare(const Surroundings& server, const Caller& caller, const v1::SetPoolRequest& request,
             EngineRequest& engine_request);

// Attaches the renewal's demand, for the pools that the caller may lease.
void Prepare(const Surroundings& server, const Caller& caller, const v1::RenewQuotaRequest& request,
             EngineRequest& engine_request);

// Adds to a reply for a standby what only the leader's coordinator knows: the demand for pools, and
// the pools that an agent cannot lease.
void CompleteForStandby(quota::CoordinatorThread& coordinator, engine::Reply& reply);

// These add the agents' latest demand reports to the response.
void Complete(const Surroundings& server, const Caller& caller,
              const v1::DescribePoolRequest& request, v1::PoolDescription& response);
void Complete(const Surroundings& server, const Caller& caller, const v1::ListPoolsRequest& request,
              v1::ListPoolsResponse& response);
// Adds the pools that are unavailable or forbidden to the response.
void Complete(const Surroundings& server, const Caller& caller,
              const v1::RenewQuotaRequest& request, v1::RenewQuotaResponse& response);

}  // namespace holdfast::api

// The verbs of quota, as convert.h has those of locks.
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

// An agent begins to listen for offers: asks whether its namespace exists.
Result<EngineRequest> ReadListen(v1::ListenRequest& request);

// What agents have said last.
void Complete(const Surroundings& server, const Caller& caller,
              const v1::DescribePoolRequest& request, v1::PoolDescription& response);
void Complete(const Surroundings& server, const Caller& caller, const v1::ListPoolsRequest& request,
              v1::ListPoolsResponse& response);
// Tells the coordinator of the demand for those pools that the caller may lease.
void Complete(const Surroundings& server, const Caller& caller,
              const v1::RenewQuotaRequest& request, v1::RenewQuotaResponse& response);

}  // namespace holdfast::api

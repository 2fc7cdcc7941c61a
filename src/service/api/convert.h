// Translation between the messages of holdfast.v1 and the core's commands, queries, outcomes and
// views. No gRPC here.
//
// A Verb is one row of the API: how its request becomes an engine request, and how the reply
// becomes its response. The request message stays with the call, since responses repeat parts of
// it. Pure, except that Read makes a request id (from the CSPRNG) where the caller sent none, and
// writes it and the default namespace into the request.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <variant>

#include "common/base/clock.h"
#include "holdfast/result.h"
#include "service/api/auth.h"
#include "service/core/command.h"
#include "service/core/view.h"
#include "service/engine/front.h"
#include "service/engine/watch_hub.h"

namespace holdfast::engine {
class Runner;
}  // namespace holdfast::engine

namespace holdfast::observe {
struct AdminReason;
class Telemetry;
}  // namespace holdfast::observe

namespace holdfast::quota {
class CoordinatorThread;
}  // namespace holdfast::quota

namespace holdfast::v1 {
class AcquireRequest;
class AcquireResponse;
class AcquireSharedRequest;
class BreakHolderRequest;
class BreakRequest;
class BreakResponse;
class CampaignRequest;
class CancelRequest;
class CancelResponse;
class AllotTokenRequest;
class AllotTokenResponse;
class CheckTokenRequest;
class CheckTokenResponse;
class CloseSessionRequest;
class CloseSessionResponse;
class DescribeRequest;
class DescribeResponse;
class DescribeSessionRequest;
class DescribeSessionResponse;
class GetNamespaceRequest;
class GetStatusRequest;
class GetStatusResponse;
class StepDownRequest;
class StepDownResponse;
class RemoveNodeRequest;
class RemoveNodeResponse;
class KeepAliveRequest;
class KeepAliveResponse;
class LeaderRequest;
class LeaderResponse;
class ListHoldersRequest;
class ListHoldersResponse;
class ListHotResourcesRequest;
class ListHotResourcesResponse;
class ListMembersResponse;
class ListNamespacesRequest;
class ListNamespacesResponse;
class ListRequest;
class ListResponse;
class NamespaceResponse;
class OpenSessionRequest;
class OpenSessionResponse;
class Operation;
class OperationResult;
class Problem;
class ProclaimRequest;
class ProclaimResponse;
class ReleaseRequest;
class ReleaseResponse;
class RenewRequest;
class RenewResponse;
class SetFeatureLevelRequest;
class SetFeatureLevelResponse;
class SetNamespaceRequest;
class WatchRequest;
class WatchResponse;
}  // namespace holdfast::v1

namespace holdfast::api {

using EngineRequest = engine::Request;

template <typename Request, typename Response>
struct Verb {
  using RequestType = Request;
  using ResponseType = Response;
  const char* name;
  Access access;
  // kInvalidArgument names the field as the API spells it, and its limit. What it returns has
  // passed core::Validate.
  Result<EngineRequest> (*read)(Request& request, const std::string& principal);
  // The reply's own error, kNotFound for an unknown namespace.
  Status (*write)(const Request& request, engine::Reply& reply, Response& response);
};

extern const Verb<v1::AcquireRequest, v1::AcquireResponse> kAcquire;
extern const Verb<v1::RenewRequest, v1::RenewResponse> kRenew;
extern const Verb<v1::ReleaseRequest, v1::ReleaseResponse> kRelease;
extern const Verb<v1::CancelRequest, v1::CancelResponse> kCancel;
extern const Verb<v1::DescribeRequest, v1::DescribeResponse> kDescribe;
extern const Verb<v1::ListRequest, v1::ListResponse> kList;
extern const Verb<v1::CheckTokenRequest, v1::CheckTokenResponse> kCheckToken;
extern const Verb<v1::AllotTokenRequest, v1::AllotTokenResponse> kAllotToken;
extern const Verb<v1::BreakRequest, v1::BreakResponse> kBreak;
extern const Verb<v1::AcquireSharedRequest, v1::AcquireResponse> kAcquireShared;
extern const Verb<v1::ListHoldersRequest, v1::ListHoldersResponse> kListHolders;
extern const Verb<v1::BreakHolderRequest, v1::BreakResponse> kBreakHolder;

extern const Verb<v1::OpenSessionRequest, v1::OpenSessionResponse> kOpenSession;
extern const Verb<v1::KeepAliveRequest, v1::KeepAliveResponse> kKeepAlive;
extern const Verb<v1::CloseSessionRequest, v1::CloseSessionResponse> kCloseSession;
extern const Verb<v1::DescribeSessionRequest, v1::DescribeSessionResponse> kDescribeSession;

extern const Verb<v1::CampaignRequest, v1::AcquireResponse> kCampaign;
extern const Verb<v1::ProclaimRequest, v1::ProclaimResponse> kProclaim;
extern const Verb<v1::ReleaseRequest, v1::ReleaseResponse> kResign;
extern const Verb<v1::LeaderRequest, v1::LeaderResponse> kLeader;

extern const Verb<v1::SetNamespaceRequest, v1::NamespaceResponse> kCreateNamespace;
extern const Verb<v1::SetNamespaceRequest, v1::NamespaceResponse> kSetNamespace;
extern const Verb<v1::GetNamespaceRequest, v1::NamespaceResponse> kGetNamespace;
extern const Verb<v1::ListNamespacesRequest, v1::ListNamespacesResponse> kListNamespaces;
extern const Verb<v1::GetNamespaceRequest, v1::NamespaceResponse> kDeleteNamespace;
extern const Verb<v1::SetFeatureLevelRequest, v1::SetFeatureLevelResponse> kSetFeatureLevel;
extern const Verb<v1::GetStatusRequest, v1::GetStatusResponse> kGetStatus;
extern const Verb<v1::StepDownRequest, v1::StepDownResponse> kStepDown;
extern const Verb<v1::RemoveNodeRequest, v1::RemoveNodeResponse> kRemoveNode;

// Checks the request and its namespace; WriteHot answers it.
extern const Verb<v1::ListHotResourcesRequest, v1::ListHotResourcesResponse> kListHotResources;

// Writes who is known by gossip. Any thread.
using MemberList = std::function<void(v1::ListMembersResponse&)>;

// Returns the endpoints of the global cluster's API. Any thread may call it.
using GlobalEndpoints = std::function<std::vector<std::string>()>;

// What only the server knows, for the answers of some verbs.
struct Surroundings {
  engine::Runner& runner;
  Clock& clock;
  const observe::Telemetry& telemetry;
  quota::CoordinatorThread& quota;
  const MemberList& members;                // empty: it does not gossip
  const GlobalEndpoints& global_endpoints;  // It is empty unless the tier is a global cluster.
  const auth::Directory& identities;
  bool is_agent = false;
  bool has_audit_log = false;
  // Writes an audit line for a part of a request that the caller had no right to.
  std::function<void(const Caller&, const char* verb, std::string_view name_space, const Error&)>
      audit_denial = {};
  // Writes an administrator's reason to the audit log and the server's log.
  std::function<void(const observe::AdminReason&)> audit_reason = {};
};
// An overload of Prepare runs after a verb's request has been permitted, and before it goes to the
// engine.
void Prepare(const Surroundings& server, const Caller& caller, const v1::StepDownRequest& request,
             EngineRequest& engine_request);
// Verbs whose answer is more than the state: `response` has what the state knows.
void Complete(const Surroundings& server, const Caller& caller,
              const v1::ListNamespacesRequest& request, v1::ListNamespacesResponse& response);
void Complete(const Surroundings& server, const Caller& caller, const v1::GetStatusRequest& request,
              v1::GetStatusResponse& response);
void Complete(const Surroundings& server, const Caller& caller,
              const v1::RemoveNodeRequest& request, v1::RemoveNodeResponse& response);
void Complete(const Surroundings& server, const Caller& caller,
              const v1::ListHotResourcesRequest& request, v1::ListHotResourcesResponse& response);

// Operations of the bidirectional stream: the same verbs, behind a tag. WriteResult puts errors
// into the result.
Result<EngineRequest> ReadOperation(v1::Operation& operation, const std::string& principal);
void WriteResult(const v1::Operation& operation, engine::Reply& reply, v1::OperationResult& result);
void WriteProblemResult(const v1::Operation& operation, const Error& error,
                        v1::OperationResult& result);
// Whether its answer may take as long as its caller is willing to wait.
bool MayWait(const v1::Operation& operation);
bool MayWait(const v1::AcquireRequest& request);
bool MayWait(const v1::AcquireSharedRequest& request);
bool MayWait(const v1::CampaignRequest& request);

struct WatchStart {
  engine::WatchFilter filter;
  std::uint64_t after_index = 0;
};
Result<WatchStart> ReadWatch(v1::WatchRequest& request);
void WriteWatchItem(const engine::WatchItem& item, v1::WatchResponse& response);

void WriteProblem(const Error& error, v1::Problem& problem);
// The gRPC status code (grpc::StatusCode) of an error, and the serialized RpcStatus that travels in
// its details.
int RpcCode(ErrorCode code);
std::string RpcDetails(const Error& error);

}  // namespace holdfast::api

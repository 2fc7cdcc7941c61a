#include <algorithm>
#include <type_traits>

#include "client/library/decode_parts.h"
#include "client/library/wire.h"
#include "common/base/check.h"
#include "common/base/lock_name.h"
#include "common/base/policy_fields.h"
#include "holdfast/v1/admin.pb.h"
#include "holdfast/v1/elections.pb.h"
#include "holdfast/v1/locks.pb.h"
#include "holdfast/v1/quota.pb.h"
#include "holdfast/v1/sessions.pb.h"

namespace holdfast::client {

void WriteDuration(Duration from, google::protobuf::Duration& to) {
  to.set_seconds(from.count() / 1'000'000'000);
  to.set_nanos(static_cast<std::int32_t>(from.count() % 1'000'000'000));
}

namespace {

void Put(const PoolSize& from, v1::QuotaSize& to) {
  to.set_rate(from.rate);
  to.set_burst(from.burst);
}

void Put(const ClientContext& from, v1::ClientContext& to) {
  to.set_client_id(from.client_id);
  to.set_sequence(from.sequence);
  to.set_answered_below(from.answered_below);
}

// Lock names are sent in their escaped form, which servers and agents of every release accept.
template <typename Message>
Message AcquireMessage(const AcquireRequest& from) {
  Message to;
  to.set_namespace_(from.namespace_name);
  to.set_resource(EscapedLockName(from.resource));
  to.set_request_id(from.request_id);
  to.set_owner(from.owner);
  if (from.ttl.has_value()) {
    WriteDuration(*from.ttl, *to.mutable_ttl());
  }
  to.set_session_id(from.session_id);
  if (from.wait != Duration::zero()) {
    WriteDuration(from.wait, *to.mutable_wait());
  }
  for (const auto& entry : from.metadata) {
    (*to.mutable_metadata())[entry.first] = entry.second;
  }
  if (from.context.has_value()) {
    Put(*from.context, *to.mutable_client());
  }
  return to;
}

// Renew, release, close and the like: a namespace, a name and a capability.
template <typename Message>
Message LeaseMessage(const std::string& namespace_name, const std::string& resource,
                     const std::string& lease_id) {
  Message to;
  to.set_namespace_(namespace_name);
  to.set_resource(EscapedLockName(resource));
  to.set_lease_id(lease_id);
  return to;
}

template <typename Message>
Message PoolMessage(const std::string& namespace_name, const std::string& pool) {
  Message to;
  to.set_namespace_(namespace_name);
  to.set_pool(pool);
  return to;
}

template <typename Message>
Message ResourceMessage(const std::string& namespace_name, const std::string& resource) {
  Message to;
  to.set_namespace_(namespace_name);
  to.set_resource(EscapedLockName(resource));
  return to;
}

template <typename Message>
Message SessionMessage(const std::string& namespace_name, const std::string& session_id) {
  Message to;
  to.set_namespace_(namespace_name);
  to.set_session_id(session_id);
  return to;
}

template <typename Message>
Message BreakMessage(const BreakRequest& from) {
  auto to = ResourceMessage<Message>(from.namespace_name, from.resource);
  to.set_reason(from.reason);
  to.set_dry_run(from.dry_run);
  to.set_now(from.now);
  to.set_unsafe(from.unsafe);
  return to;
}

v1::CancelRequest ToWire(const CancelRequest& from) {
  v1::CancelRequest to;
  to.set_namespace_(from.namespace_name);
  to.set_resource(EscapedLockName(from.resource));
  to.set_request_id(from.request_id);
  to.set_owner(from.owner);
  if (from.context.has_value()) {
    Put(*from.context, *to.mutable_client());
  }
  return to;
}

v1::OpenSessionRequest ToWire(const OpenSessionRequest& from) {
  v1::OpenSessionRequest to;
  to.set_namespace_(from.namespace_name);
  to.set_request_id(from.request_id);
  to.set_owner(from.owner);
  if (from.ttl.has_value()) {
    WriteDuration(*from.ttl, *to.mutable_ttl());
  }
  if (from.context.has_value()) {
    Put(*from.context, *to.mutable_client());
  }
  return to;
}

v1::SetNamespaceRequest ToWire(const std::string& name, const Policy& from) {
  v1::SetNamespaceRequest request;
  request.set_name(name);
  v1::Policy& to = *request.mutable_policy();
  to.set_protection(static_cast<v1::Guarantee>(from.protection));
#define HOLDFAST_TIME(Type, name, ...)               \
  if (from.name.has_value()) {                       \
    WriteDuration(*from.name, *to.mutable_##name()); \
  }
#define HOLDFAST_VALUE(Type, name, ...) \
  if (from.name.has_value()) {          \
    to.set_##name(*from.name);          \
  }
  HOLDFAST_POLICY_FIELDS(HOLDFAST_TIME, HOLDFAST_VALUE)
#undef HOLDFAST_TIME
#undef HOLDFAST_VALUE
  return request;
}

RawRequest AsAcquire(RawRequest request, const AcquireRequest& from) {
  request.waits = from.wait > Duration::zero();
  return Expecting<v1::AcquireResponse>(std::move(request), from.resource, from.request_id);
}

struct Encoder {
  RawRequest operator()(const AcquireRequest& from) const {
    if (!from.is_shared()) {
      return AsAcquire(Raw("/holdfast.v1.Locks/Acquire", AcquireMessage<v1::AcquireRequest>(from)),
                       from);
    }
    // A shared request has its own method, so that no server can grant it as an exclusive one.
    auto to = AcquireMessage<v1::AcquireSharedRequest>(from);
    if (from.limit.has_value()) {
      to.set_limit(*from.limit);
    }
    if (from.permits.has_value()) {
      to.set_permits(*from.permits);
    }
    return AsAcquire(Raw("/holdfast.v1.Locks/AcquireShared", to), from);
  }
  RawRequest operator()(const CampaignRequest& from) const {
    HF_CHECK(!from.acquire.is_shared(), "a shared campaign is rejected before it is encoded");
    v1::CampaignRequest to;
    *to.mutable_acquire() = AcquireMessage<v1::AcquireRequest>(from.acquire);
    to.set_value(from.value);
    return AsAcquire(Raw("/holdfast.v1.Elections/Campaign", to), from.acquire);
  }
  RawRequest operator()(const RenewRequest& from) const {
    return Expecting<v1::RenewResponse>(
        Raw("/holdfast.v1.Locks/Renew",
            LeaseMessage<v1::RenewRequest>(from.namespace_name, from.resource, from.lease_id)),
        from.resource);
  }
  RawRequest operator()(const ReleaseRequest& from) const {
    return Expecting<v1::ReleaseResponse>(
        Raw("/holdfast.v1.Locks/Release",
            LeaseMessage<v1::ReleaseRequest>(from.namespace_name, from.resource, from.lease_id)),
        from.resource);
  }
  RawRequest operator()(const CancelRequest& from) const {
    return Expecting<v1::CancelResponse>(Raw("/holdfast.v1.Locks/Cancel", ToWire(from)),
                                         from.resource);
  }
  RawRequest operator()(const OpenSessionRequest& from) const {
    return Expecting<v1::OpenSessionResponse>(Raw("/holdfast.v1.Sessions/Open", ToWire(from)), {},
                                              from.request_id);
  }
  RawRequest operator()(const KeepAliveRequest& from) const {
    return Raw("/holdfast.v1.Sessions/KeepAlive",
               SessionMessage<v1::KeepAliveRequest>(from.namespace_name, from.session_id));
  }
  RawRequest operator()(const CloseSessionRequest& from) const {
    return Raw("/holdfast.v1.Sessions/Close",
               SessionMessage<v1::CloseSessionRequest>(from.namespace_name, from.session_id));
  }
  RawRequest operator()(const RawRequest& from) const { return from; }
};

}  // namespace

RawRequest Encode(const Request& request) {
  return std::visit(Encoder{}, request);
}

RawRequest EncodeDescribe(const std::string& namespace_name, const std::string& resource) {
  return Expecting<v1::DescribeResponse>(
      Raw("/holdfast.v1.Locks/Describe",
          ResourceMessage<v1::DescribeRequest>(namespace_name, resource)),
      resource);
}

RawRequest EncodeList(const ListRequest& request) {
  v1::ListRequest to;
  to.set_namespace_(request.namespace_name);
  to.set_prefix(EscapedLockPrefix(request.prefix));
  to.set_page_size(request.page_size);
  to.set_page_token(request.page_token);
  return Raw("/holdfast.v1.Locks/List", to);
}

RawRequest EncodeCheckToken(const std::string& namespace_name, const std::string& resource,
                            std::uint64_t fencing_token) {
  auto to = ResourceMessage<v1::CheckTokenRequest>(namespace_name, resource);
  to.set_fencing_token(fencing_token);
  return Raw("/holdfast.v1.Locks/CheckToken", to);
}

RawRequest EncodeAllotToken(const std::string& namespace_name, const std::string& resource) {
  return Raw("/holdfast.v1.Locks/AllotToken",
             ResourceMessage<v1::AllotTokenRequest>(namespace_name, resource));
}

RawRequest EncodeBreak(const BreakRequest& request) {
  if (!request.fencing_token.has_value()) {
    return Expecting<v1::BreakResponse>(
        Raw("/holdfast.v1.Locks/Break", BreakMessage<v1::BreakRequest>(request)), request.resource);
  }
  auto to = BreakMessage<v1::BreakHolderRequest>(request);
  to.set_fencing_token(*request.fencing_token);
  return Expecting<v1::BreakResponse>(Raw("/holdfast.v1.Locks/BreakHolder", to), request.resource);
}

RawRequest EncodeWatch(const WatchRequest& request) {
  v1::WatchRequest to;
  to.set_namespace_(request.namespace_name);
  to.set_prefix(request.exact ? EscapedLockName(request.prefix)
                              : EscapedLockPrefix(request.prefix));
  to.set_exact(request.exact);
  to.set_after_index(request.after_index);
  return Raw("/holdfast.v1.Locks/Watch", to);
}

RawRequest EncodeDescribeSession(const std::string& namespace_name, const std::string& session_id) {
  return Raw("/holdfast.v1.Sessions/DescribeSession",
             SessionMessage<v1::DescribeSessionRequest>(namespace_name, session_id));
}

RawRequest EncodeProclaim(const ProclaimRequest& request) {
  auto to =
      LeaseMessage<v1::ProclaimRequest>(request.namespace_name, request.resource, request.lease_id);
  to.set_value(request.value);
  return Raw("/holdfast.v1.Elections/Proclaim", to);
}

RawRequest EncodeResign(const ReleaseRequest& request) {
  return Expecting<v1::ReleaseResponse>(
      Raw("/holdfast.v1.Elections/Resign",
          LeaseMessage<v1::ReleaseRequest>(request.namespace_name, request.resource,
                                           request.lease_id)),
      request.resource);
}

RawRequest EncodeLeader(const std::string& namespace_name, const std::string& resource) {
  return Raw("/holdfast.v1.Elections/Leader",
             ResourceMessage<v1::LeaderRequest>(namespace_name, resource));
}

RawRequest EncodeObserve(const std::string& namespace_name, const std::string& resource) {
  return Raw("/holdfast.v1.Elections/Observe",
             ResourceMessage<v1::LeaderRequest>(namespace_name, resource));
}

RawRequest EncodeCreateNamespace(const std::string& name, const Policy& policy) {
  return Raw("/holdfast.v1.Admin/CreateNamespace", ToWire(name, policy));
}

RawRequest EncodeSetNamespace(const std::string& name, const Policy& policy) {
  return Raw("/holdfast.v1.Admin/SetNamespace", ToWire(name, policy));
}

RawRequest EncodeGetNamespace(const std::string& name) {
  v1::GetNamespaceRequest to;
  to.set_name(name);
  return Raw("/holdfast.v1.Admin/GetNamespace", to);
}

RawRequest EncodeDeleteNamespace(const std::string& name) {
  v1::GetNamespaceRequest to;
  to.set_name(name);
  return Raw("/holdfast.v1.Admin/DeleteNamespace", to);
}

RawRequest EncodeListNamespaces() {
  return Raw("/holdfast.v1.Admin/ListNamespaces", v1::ListNamespacesRequest());
}

RawRequest EncodeSetFeatureLevel(std::uint32_t level) {
  v1::SetFeatureLevelRequest to;
  to.set_level(level);
  return Raw("/holdfast.v1.Admin/SetFeatureLevel", to);
}

RawRequest EncodeSetPool(const std::string& namespace_name, const std::string& pool,
                         const PoolSpec& spec) {
  v1::SetPoolRequest to = PoolMessage<v1::SetPoolRequest>(namespace_name, pool);
  v1::PoolSpec& out = *to.mutable_spec();
  Put(spec.limit, *out.mutable_limit());
  for (const PoolRegion& region : spec.regions) {
    v1::PoolRegion& row = *out.add_regions();
    row.set_name(region.name);
    row.set_weight(region.weight);
    Put(region.floor, *row.mutable_floor());
  }
  WriteDuration(spec.lease, *out.mutable_lease());
  out.set_reserve(spec.reserve);
  out.set_unfunded(spec.unfunded);
  out.set_shadow(spec.shadow);
  return Raw("/holdfast.v1.Quota/SetPool", to);
}

RawRequest EncodeDropPool(const std::string& namespace_name, const std::string& pool) {
  return Raw("/holdfast.v1.Quota/DropPool", PoolMessage<v1::DropPoolRequest>(namespace_name, pool));
}

RawRequest EncodeDescribePool(const std::string& namespace_name, const std::string& pool) {
  return Raw("/holdfast.v1.Quota/DescribePool",
             PoolMessage<v1::DescribePoolRequest>(namespace_name, pool));
}

RawRequest EncodeListPools(const std::string& namespace_name, const std::string& prefix,
                           const std::string& page_token) {
  v1::ListPoolsRequest to;
  to.set_namespace_(namespace_name);
  to.set_prefix(prefix);
  to.set_page_token(page_token);
  return Raw("/holdfast.v1.Quota/ListPools", to);
}

RawRequest EncodeListHotResources(const std::string& name_space, std::uint32_t limit) {
  v1::ListHotResourcesRequest to;
  to.set_namespace_(name_space);
  to.set_limit(limit);
  return Raw("/holdfast.v1.Admin/ListHotResources", to);
}

RawRequest EncodeRemoveNode(const std::string& name) {
  v1::RemoveNodeRequest request;
  request.set_name(name);
  return Raw("/holdfast.v1.Admin/RemoveNode", request);
}

RawRequest EncodeStepDown(std::uint64_t epoch, const std::string& reason) {
  v1::StepDownRequest request;
  request.set_epoch(epoch);
  request.set_reason(reason);
  return Raw("/holdfast.v1.Admin/StepDown", request);
}

RawRequest EncodeGetStatus() {
  return Raw("/holdfast.v1.Admin/GetStatus", v1::GetStatusRequest());
}

}  // namespace holdfast::client

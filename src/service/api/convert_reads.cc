// Reading locks: describe, list, check-token, watch, and an election's leader.
#include <charconv>
#include <utility>

#include "common/base/lock_name.h"
#include "holdfast/v1/elections.pb.h"
#include "holdfast/v1/locks.pb.h"
#include "service/api/fields.h"
#include "service/core/validate.h"

namespace holdfast::api {
namespace {

Result<EngineRequest> ReadDescribe(v1::DescribeRequest& request, const std::string& /*principal*/) {
  SetDefaultNamespace(request);
  EscapeResource(request);
  return FieldReader().Finish(
      core::Query(core::Describe{request.namespace_(), request.resource()}));
}

void WriteTransition(core::TransitionView& transition, v1::Transition& out) {
  out.set_index(transition.index);
  WriteTime(transition.at, *out.mutable_at());
  out.set_cause(static_cast<v1::Cause>(transition.cause));
  out.set_fencing_token(transition.token);
  out.set_owner(std::move(transition.owner));
  out.set_reason(std::move(transition.reason));
  if (transition.shared_holders.has_value()) {
    out.set_holders(*transition.shared_holders);
  }
}

Status WriteDescribe(const v1::DescribeRequest& request, engine::Reply& reply,
                     v1::DescribeResponse& response) {
  const auto view = ViewIn(reply, request.namespace_());
  if (!view.ok()) {
    return view.error();
  }
  auto* resource = std::get_if<core::ResourceView>(*view);
  if (resource == nullptr) {
    return UnexpectedReply("Describe");
  }
  response.set_resource(request.resource());
  response.set_name(ReadableLockName(request.resource()));
  response.set_namespace_(request.namespace_());
  response.set_state(static_cast<v1::DescribeResponse::State>(resource->state));
  if (resource->holder != nullptr) {
    WriteHolder(*resource->holder, *response.mutable_holder());
    response.set_mode(resource->sharing.has_value() ? v1::SHARED : v1::EXCLUSIVE);
  }
  WriteSharing(resource->sharing, response);
  for (const core::HolderView& holder : resource->holders) {
    WriteHolder(holder, *response.add_holders());
  }
  if (resource->state == core::ResourceState::kDelayed) {
    WriteDuration(resource->delay_left, *response.mutable_delay_left());
  }
  bool is_blocked = false;
  for (const core::WaiterView& waiter : resource->queue) {
    v1::Waiter& out = *response.add_queue();
    WriteWaiter(waiter, out);
    out.set_blocks_queue(!waiter.detached && !std::exchange(is_blocked, true));
  }
  response.set_queue_length(resource->queue_length);
  for (core::TransitionView& transition : resource->transitions) {
    WriteTransition(transition, *response.add_transitions());
  }
  if (resource->last_success.has_value()) {
    WriteRun(*resource->last_success, *response.mutable_last_success());
  }
  response.set_guarantee(static_cast<v1::Guarantee>(resource->guarantee));
  response.set_value(std::move(resource->value));
  WriteHome(reply, response);
  response.set_index(reply.index);
  return {};
}

Result<EngineRequest> ReadListHolders(v1::ListHoldersRequest& request,
                                      const std::string& /*principal*/) {
  SetDefaultNamespace(request);
  EscapeResource(request);
  core::ListHolders query{request.namespace_(), request.resource(), request.page_size()};
  const std::string_view token = request.page_token();
  const auto [end, error] = std::from_chars(token.begin(), token.end(), query.after);
  FieldReader reader;
  reader.Require(token.empty() || (error == std::errc() && end == token.end()), "page_token",
                 "next_page_token of the previous page", "was not issued by this service");
  return reader.Finish(core::Query(std::move(query)));
}

Status WriteListHolders(const v1::ListHoldersRequest& request, engine::Reply& reply,
                        v1::ListHoldersResponse& response) {
  const auto page = ViewOf<core::HoldersView>(reply, request.namespace_(), "ListHolders");
  if (!page.ok()) {
    return page.error();
  }
  response.set_resource(request.resource());
  for (const core::HolderView& holder : (*page)->holders) {
    WriteHolder(holder, *response.add_holders());
  }
  if ((*page)->more && !(*page)->holders.empty()) {
    response.set_next_page_token(std::to_string((*page)->holders.back().token));
  }
  return {};
}

Result<EngineRequest> ReadList(v1::ListRequest& request, const std::string& /*principal*/) {
  SetDefaultNamespace(request);
  FieldReader reader;
  reader.Require(request.page_token().empty() || core::ValidateLockName(request.page_token()).ok(),
                 "page_token", "next_page_token of the previous page",
                 "was not issued by this service");
  return reader.Finish(core::Query(core::List{.name_space = request.namespace_(),
                                              .prefix = EscapedLockPrefix(request.prefix()),
                                              .page_size = request.page_size(),
                                              .after = request.page_token()}));
}

Status WriteList(const v1::ListRequest& request, engine::Reply& reply, v1::ListResponse& response) {
  const auto view = ViewIn(reply, request.namespace_());
  if (!view.ok()) {
    return view.error();
  }
  auto* list = std::get_if<core::ListView>(*view);
  if (list == nullptr) {
    return UnexpectedReply("List");
  }
  if (list->more) {  // also of an empty page: what it passed over was idle
    response.set_next_page_token(list->last);
  }
  for (core::ResourceView& item : list->items) {
    v1::ListResponse::Item& out = *response.add_items();
    out.set_name(ReadableLockName(item.resource));
    out.set_resource(std::move(item.resource));
    out.set_state(static_cast<v1::DescribeResponse::State>(item.state));
    if (item.holder != nullptr) {
      WriteHolder(*item.holder, *out.mutable_holder());
    }
    out.set_queue_length(item.queue_length);
    WriteSharing(item.sharing, out);
  }
  return {};
}

Result<EngineRequest> ReadCheckToken(v1::CheckTokenRequest& request,
                                     const std::string& /*principal*/) {
  SetDefaultNamespace(request);
  EscapeResource(request);
  return FieldReader().Finish(core::Query(
      core::CheckToken{request.namespace_(), request.resource(), request.fencing_token()}));
}

Status WriteCheckToken(const v1::CheckTokenRequest& request, engine::Reply& reply,
                       v1::CheckTokenResponse& response) {
  const auto view = ViewIn(reply, request.namespace_());
  if (!view.ok()) {
    return view.error();
  }
  const auto* token = std::get_if<core::TokenView>(*view);
  if (token == nullptr) {
    return UnexpectedReply("CheckToken");
  }
  response.set_verdict(static_cast<v1::CheckTokenResponse::Verdict>(token->verdict));
  response.set_current(token->verdict == core::TokenVerdict::kCurrent);
  response.set_index(reply.index);
  return {};
}

Result<EngineRequest> ReadLeader(v1::LeaderRequest& request, const std::string& /*principal*/) {
  SetDefaultNamespace(request);
  EscapeResource(request);
  return FieldReader().Finish(core::Query(core::Leader{request.namespace_(), request.resource()}));
}

Status WriteLeader(const v1::LeaderRequest& request, engine::Reply& reply,
                   v1::LeaderResponse& response) {
  const auto view = ViewIn(reply, request.namespace_());
  if (!view.ok()) {
    return view.error();
  }
  auto* leader = std::get_if<core::LeaderView>(*view);
  if (leader == nullptr) {
    return UnexpectedReply("Leader");
  }
  response.set_vacant(leader->vacant);
  response.set_index(reply.index);
  if (!leader->vacant) {
    response.set_value(std::move(leader->value));
    response.set_fencing_token(leader->token);
    response.set_owner(std::move(leader->owner));
    WriteTime(leader->since, *response.mutable_since());
    WriteDuration(leader->left, *response.mutable_lease_left());
  }
  return {};
}

}  // namespace

constinit const Verb<v1::DescribeRequest, v1::DescribeResponse> kDescribe{
    "Describe", Access::kUser, ReadDescribe, WriteDescribe};
constinit const Verb<v1::ListRequest, v1::ListResponse> kList{"List", Access::kUser, ReadList,
                                                              WriteList};
constinit const Verb<v1::ListHoldersRequest, v1::ListHoldersResponse> kListHolders{
    "ListHolders", Access::kUser, ReadListHolders, WriteListHolders};
constinit const Verb<v1::CheckTokenRequest, v1::CheckTokenResponse> kCheckToken{
    "CheckToken", Access::kUser, ReadCheckToken, WriteCheckToken};
constinit const Verb<v1::LeaderRequest, v1::LeaderResponse> kLeader{"Leader", Access::kUser,
                                                                    ReadLeader, WriteLeader};

Result<WatchStart> ReadWatch(v1::WatchRequest& request) {
  SetDefaultNamespace(request);
  if (request.exact()) {
    const Result<std::string> resource = ParseLockName(request.prefix(), "prefix");
    if (!resource.ok()) {
      return resource.error();
    }
    request.set_prefix(*resource);
  } else {
    request.set_prefix(EscapedLockPrefix(request.prefix()));
  }
  // A prefix of a watch obeys the rules of a prefix of a list.
  const Status status = core::Validate(core::Query(core::List{.name_space = request.namespace_(),
                                                              .prefix = request.prefix(),
                                                              .page_size = 0,
                                                              .after = {}}));
  if (!status.ok()) {
    return status.error();
  }
  return WatchStart{.filter = {.name_space = request.namespace_(),
                               .prefix = request.prefix(),
                               .exact = request.exact()},
                    .after_index = request.after_index()};
}

void WriteWatchItem(const engine::WatchItem& item, v1::WatchResponse& response) {
  if (const auto* gap = std::get_if<engine::WatchGap>(&item)) {
    response.mutable_gap()->set_index(gap->index);
    return;
  }
  const auto& watched = std::get<engine::WatchedEvent>(item);
  const core::Event& event = *watched.event;
  v1::WatchEvent& out = *response.mutable_event();
  out.set_index(watched.index);
  out.set_kind(static_cast<v1::WatchEvent::Kind>(event.kind));
  out.set_resource(event.resource);
  out.set_name(ReadableLockName(event.resource));
  out.set_fencing_token(event.token);
  out.set_owner(event.owner);
  out.set_cause(static_cast<v1::Cause>(event.cause));
  out.set_value(event.value);
  out.set_reason(event.reason);
  WriteTime(watched.at, *out.mutable_at());
  out.set_mode(event.shared.has_value() ? v1::SHARED : v1::EXCLUSIVE);
  if (event.shared.has_value()) {
    WriteShare(event.shared->share, *out.mutable_shared());
    if (event.shared->slot.has_value()) {
      out.set_slot(*event.shared->slot);
    }
    out.set_holders(event.shared->holders);
  }
}

}  // namespace holdfast::api

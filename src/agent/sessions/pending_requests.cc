// Keeps each request of a local process from its arrival to its response, and retries deferred
// ones.
#include "agent/sessions/pending_requests.h"

#include <vector>

#include "common/base/check.h"
#include "common/base/errors.h"

namespace holdfast::sessions {

void PendingRequests::Submit(engine::FrontId front, engine::Proposal&& proposal) {
  HF_CHECK(proposal.sender != nullptr, "the fronts of an agent name the sender of every request");
  if (requests_.size() >= kRequestsMax) {
    out_.responses.replies.emplace_back(
        front,
        engine::Reply{proposal.tag,
                      OverloadedError("the agent has too many pending requests; retry later")});
    return;
  }
  const PendingId id = ++last_id_;
  const bool tag_is_new = by_tag_.try_emplace({front, proposal.tag}, id).second;
  HF_CHECK(tag_is_new, "a front does not reuse the tag of a pending request");
  PendingRequest& pending = requests_[id];
  pending = {id,
             {front, proposal.tag},
             std::move(proposal.request),
             std::move(proposal.sender),
             timers_.now()};
  if (const auto* acquire = relay::RequestAs<core::Acquire>(pending.request)) {
    pending.wait = acquire->wait;
  }
  const ConnectionId connection = pending.sender->connection;
  if (pending.wait == Duration{}) {
    connections_.OnRequestArrived(connection, timers_.now());
  }
  if (deferred_per_connection_.contains(connection) ||
      hooks_.handle(pending) == Disposition::kDeferred) {
    HF_CHECK(requests_.contains(id), "a handler does not defer a request that it has answered");
    pending.deferred = true;
    deferred_.insert(id);
    ++deferred_per_connection_[connection];
  }
}

void PendingRequests::RetryDeferred() {
  std::set<ConnectionId> blocked;
  // This iterates over a copy, because a handler may answer any request.
  for (const PendingId id : std::vector<PendingId>(deferred_.begin(), deferred_.end())) {
    PendingRequest* pending = Find(id);
    if (pending == nullptr) {
      continue;
    }
    const ConnectionId connection = pending->sender->connection;
    if (blocked.contains(connection) || hooks_.handle(*pending) == Disposition::kDeferred) {
      blocked.insert(connection);
    } else if (PendingRequest* at_service = Find(id)) {
      ClearDeferred(*at_service);
    }
  }
}

void PendingRequests::FailOverdue(const std::function<Error(const PendingRequest&)>& why) {
  while (!deferred_.empty() && timers_.now() >= NextWake()) {
    const PendingRequest& oldest = requests_.at(*deferred_.begin());
    Respond(oldest.id, {.answer = why(oldest)});
  }
}

BootTime PendingRequests::NextWake() const {
  return deferred_.empty() ? kNever : requests_.at(*deferred_.begin()).arrived + kDeferTimeout;
}

PendingRequest* PendingRequests::Find(PendingId id) {
  const auto found = requests_.find(id);
  return found != requests_.end() ? &found->second : nullptr;
}

PendingRequest* PendingRequests::FindByTag(engine::FrontId front, std::uint64_t tag) {
  const auto found = by_tag_.find({front, tag});
  return found != by_tag_.end() ? &requests_.at(found->second) : nullptr;
}

Disposition PendingRequests::Respond(PendingId id, engine::Reply&& reply) {
  PendingRequest* pending = Find(id);
  if (pending == nullptr) {
    return Disposition::kHandled;
  }
  if (const auto* command = std::get_if<core::Command>(&pending->request)) {
    hooks_.on_command_done(*command);
  }
  if (auto* error = std::get_if<Error>(&reply.answer);
      error != nullptr && pending->has_effect &&
      (error->code == ErrorCode::kUnavailable || error->code == ErrorCode::kOverloaded)) {
    *error = UnknownOutcomeError("the agent accepted the request and will forward it later: " +
                                 error->message);
  }
  reply.tag = pending->reply_to.tag;
  out_.responses.replies.emplace_back(pending->reply_to.front, std::move(reply));
  Remove(*pending);
  return Disposition::kHandled;
}

Disposition PendingRequests::Respond(const RequestContext& context, core::Outcome outcome) {
  return Respond(context.pending.id, {.answer = std::move(outcome)});
}

Disposition PendingRequests::RespondLocally(const RequestContext& context, core::Outcome outcome) {
  ++local_responses_;
  return Respond(context, std::move(outcome));
}

void PendingRequests::Remove(PendingRequest& pending) {
  ClearDeferred(pending);
  if (pending.wait == Duration{}) {
    connections_.OnRequestDone(pending.sender->connection, pending.arrived, timers_.now());
  }
  by_tag_.erase({pending.reply_to.front, pending.reply_to.tag});
  requests_.erase(PendingId(pending.id));
  HF_CHECK(by_tag_.size() == requests_.size(), "every pending request is indexed by its tag");
}

void PendingRequests::ClearDeferred(PendingRequest& pending) {
  if (!std::exchange(pending.deferred, false)) {
    return;
  }
  deferred_.erase(pending.id);
  const auto count = deferred_per_connection_.find(pending.sender->connection);
  HF_CHECK(count != deferred_per_connection_.end(), "deferred requests are counted by connection");
  if (--count->second == 0) {
    deferred_per_connection_.erase(count);
  } else {
    timers_.RetryDeferred();  // The requests behind it may proceed now.
  }
}

}  // namespace holdfast::sessions

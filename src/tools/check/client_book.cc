#include "tools/check/client_book.h"

#include <algorithm>

namespace holdfast::check {
namespace {

// The service says that this lease is current, at some moment between question and answer.
bool SaysCurrent(const ClientOp& op) {
  switch (op.kind) {
    case ClientOpKind::kAcquire:
      return op.answer == ClientAnswer::kYes;
    case ClientOpKind::kRenew:
      return op.answer == ClientAnswer::kYes ||
             (op.answer == ClientAnswer::kNo &&
              (op.cause == core::Cause::kRevoking || op.cause == core::Cause::kHoldLimit));
    case ClientOpKind::kRelease:
    case ClientOpKind::kCancel:
    case ClientOpKind::kBreakNow:
    case ClientOpKind::kOpenSession:
    case ClientOpKind::kKeepAlive:
    case ClientOpKind::kCloseSession:
    case ClientOpKind::kWrite:
    case ClientOpKind::kLeader:
    case ClientOpKind::kObserve:
    case ClientOpKind::kHoldState:
    case ClientOpKind::kSessionState:
    case ClientOpKind::kSeenWaiting:
      break;
  }
  return false;
}

}  // namespace

ClientBook::ClientBook(const std::vector<ClientOp>& history, const ClientCheckOptions& options)
    : history_(history), options_(options) {
  std::vector<std::size_t> order;
  order.reserve(history.size());
  for (std::size_t number = 0; number < history.size(); ++number) {
    if (history[number].answer != ClientAnswer::kNotDone) {
      order.push_back(number);
    }
  }
  std::stable_sort(order.begin(), order.end(), [&](std::size_t a, std::size_t b) {
    return history[a].invoked < history[b].invoked;
  });
  // Grants first, so that what is asked about a lease finds it.
  for (const std::size_t number : order) {
    if (history[number].kind == ClientOpKind::kAcquire) {
      AddAcquire(number);
    }
  }
  for (const std::size_t number : order) {
    AddOp(number);
  }
  JoinLeasesToSessions();
  for (const SessionEntry& session : sessions_) {
    EndBySession(session);
    PromiseBySession(session);
  }
  for (const RequestEntry& request : requests_) {
    EndByCancel(request);
  }
  for (LeaseEntry& lease : leases_) {
    if (const auto broken = broken_.find(lease.resource); broken != broken_.end()) {
      lease.may_end = std::min(lease.may_end, broken->second);
    }
  }
  for (ResourceEntry& resource : resources_) {
    std::stable_sort(
        resource.leases.begin(), resource.leases.end(),
        [&](std::size_t a, std::size_t b) { return leases_[a].token < leases_[b].token; });
    FindSuccessors(resource);
  }
}

void ClientBook::FindSuccessors(const ResourceEntry& resource) {
  const auto earlier = [this](std::size_t a, std::size_t b) {
    return a == kNoPlace || (b != kNoPlace && leases_[b].answered < leases_[a].answered) ? b : a;
  };
  std::size_t any = kNoPlace;
  std::size_t exclusive = kNoPlace;
  std::map<std::uint32_t, std::size_t> by_slot;
  for (auto place = resource.leases.rbegin(); place != resource.leases.rend(); ++place) {
    LeaseEntry& lease = leases_[*place];
    lease.successor = lease.hold.has_value() ? exclusive : any;
    any = earlier(any, *place);
    if (!lease.hold.has_value()) {
      exclusive = earlier(exclusive, *place);
    } else if (lease.hold->slot.has_value()) {
      std::size_t& in_slot = by_slot.try_emplace(*lease.hold->slot, kNoPlace).first->second;
      lease.successor = earlier(lease.successor, in_slot);
      in_slot = earlier(in_slot, *place);
    }
  }
}

const LeaseEntry* ClientBook::FindLease(const ClientOp& op) const {
  const auto resource = resource_at_.find({op.name_space, op.resource});
  if (resource == resource_at_.end()) {
    return nullptr;
  }
  const auto lease = lease_at_.find({resource->second, op.lease});
  return lease == lease_at_.end() ? nullptr : &leases_[lease->second];
}

std::size_t ClientBook::ResourceOf(const ClientOp& op) {
  const auto [found, added] =
      resource_at_.try_emplace({op.name_space, op.resource}, resources_.size());
  if (added) {
    resources_.push_back(ResourceEntry{op.name_space, op.resource, {}, {}, {}, {}});
  }
  return found->second;
}

Duration ClientBook::Sure(Duration remaining) const {
  return remaining - Duration(remaining.count() / 1'000'000 * options_.rate_error_ppm);
}

void ClientBook::Promise(LeaseEntry& lease, std::size_t number) {
  const ClientOp& op = history_[number];
  lease.promised_plain = std::max(lease.promised_plain, SentAt(op) + op.remaining);
  const BootTime until = SentAt(op) + Sure(op.remaining);
  if (until > lease.promised) {
    lease.promised = until;
    lease.promise_op = number;
  }
  const bool follows_on =
      number == lease.grant_op || op.answered.value_or(op.invoked) < lease.unbroken;
  if (follows_on && until > lease.unbroken) {
    lease.unbroken = until;
    lease.unbroken_op = number;
  }
}

void ClientBook::AddAcquire(std::size_t number) {
  const ClientOp& op = history_[number];
  const std::size_t resource = ResourceOf(op);
  if (op.share.has_value() || op.hold.has_value()) {
    resources_[resource].has_shared = true;
  }
  // A request without an id can be asked only once.
  const std::string id = op.request_id.empty() ? "#" + std::to_string(number) : op.request_id;
  auto [found, added] = request_at_.try_emplace({op.name_space, id}, requests_.size());
  if (!added) {
    // What comes after the service may have forgotten it is another request.
    const RequestEntry& known = requests_[found->second];
    const ClientOp& last = history_[known.asks.back()];
    if (last.answered.has_value() && op.invoked > *last.answered + options_.request_memory) {
      found->second = requests_.size();
      added = true;
    }
  }
  if (added) {
    requests_.emplace_back();
    requests_.back().resource = resource;
    resources_[resource].requests.push_back(found->second);
  }
  requests_[found->second].asks.push_back(number);
  if (op.answer == ClientAnswer::kYes) {
    AddGrant(number, found->second);
  }
}

void ClientBook::AddGrant(std::size_t number, std::size_t request) {
  const ClientOp& op = history_[number];
  const std::size_t resource = ResourceOf(op);
  const auto [found, added] = lease_at_.try_emplace({resource, op.lease}, leases_.size());
  if (added) {
    LeaseEntry lease;
    lease.id = op.lease;
    lease.session = op.session;
    lease.token = op.token;
    lease.hold = op.hold;
    lease.resource = resource;
    lease.grant_op = number;
    lease.invoked = history_[requests_[request].asks.front()].invoked;
    lease.answered = op.answered.value_or(op.invoked);
    lease.promise_op = number;
    lease.proven_until = lease.answered;
    lease.proven_op = number;
    lease.unbroken_op = number;
    leases_.push_back(std::move(lease));
    resources_[resource].leases.push_back(found->second);
  }
  LeaseEntry& lease = leases_[found->second];
  if (op.answered.has_value() && *op.answered < lease.answered) {
    // A late response to an earlier attempt does not show that the lease lasted until it arrived.
    if (lease.proven_op == lease.grant_op) {
      lease.proven_until = std::max(*op.answered, history_[lease.proven_op].invoked);
      lease.proven_op = number;
    }
    lease.answered = *op.answered;
    lease.grant_op = number;
  }
  if (requests_[request].lease == kNoPlace) {
    requests_[request].lease = found->second;
  }
  Promise(lease, number);
  if (!op.provisional) {
    lease.confirmed = std::min(lease.confirmed, op.answered.value_or(op.invoked));
  }
  if (!added) {
    lease.ops.push_back(number);
    if (op.invoked > lease.proven_until) {
      lease.proven_until = op.invoked;
      lease.proven_op = number;
    }
  }
}

void ClientBook::AddOp(std::size_t number) {
  const ClientOp& op = history_[number];
  switch (op.kind) {
    case ClientOpKind::kAcquire:
      return;
    case ClientOpKind::kRenew:
    case ClientOpKind::kRelease:
      AddToLease(number);
      return;
    case ClientOpKind::kCancel:
    case ClientOpKind::kSeenWaiting:
      AddToRequest(number);
      return;
    case ClientOpKind::kBreakNow:
      if (op.answer != ClientAnswer::kNo) {
        broken_.try_emplace(ResourceOf(op), op.invoked);
      }
      return;
    case ClientOpKind::kOpenSession:
    case ClientOpKind::kKeepAlive:
    case ClientOpKind::kCloseSession:
      AddToSession(number);
      return;
    case ClientOpKind::kWrite:
      resources_[ResourceOf(op)].writes.push_back(number);
      return;
    case ClientOpKind::kLeader:
    case ClientOpKind::kObserve:
      resources_[ResourceOf(op)].leaders.push_back(number);
      return;
    case ClientOpKind::kHoldState:
      states_[{op.client, op.lease.empty() ? op.request_id : op.lease}].push_back(number);
      return;
    case ClientOpKind::kSessionState:
      states_[{op.client, op.session}].push_back(number);
      return;
  }
}

void ClientBook::AddToLease(std::size_t number) {
  const ClientOp& op = history_[number];
  const auto found = lease_at_.find({ResourceOf(op), op.lease});
  if (found == lease_at_.end()) {
    return;
  }
  LeaseEntry& lease = leases_[found->second];
  lease.ops.push_back(number);
  lease.expired = lease.expired || op.cause == core::Cause::kExpired;
  if (SaysCurrent(op)) {
    Promise(lease, number);
    if (op.answer == ClientAnswer::kYes) {
      lease.renewal_op = number;
      lease.confirmed = std::min(lease.confirmed, op.answered.value_or(op.invoked));
    }
    if (op.invoked > lease.proven_until) {
      lease.proven_until = op.invoked;
      lease.proven_op = number;
    }
  }
  if (op.kind == ClientOpKind::kRelease && op.answer != ClientAnswer::kNo) {
    lease.may_end = std::min(lease.may_end, op.invoked);
    lease.release_asked = std::min(lease.release_asked, op.invoked);
    if (op.answer == ClientAnswer::kYes) {
      lease.released = std::min(lease.released, op.answered.value_or(op.invoked));
    }
  }
}

void ClientBook::AddToRequest(std::size_t number) {
  const ClientOp& op = history_[number];
  if (const auto found = request_at_.find({op.name_space, op.request_id});
      found != request_at_.end()) {
    RequestEntry& request = requests_[found->second];
    if (op.kind == ClientOpKind::kCancel) {
      request.cancels.push_back(number);
    } else if (op.answer == ClientAnswer::kYes && op.answered.has_value()) {
      request.seen_waiting.push_back(number);
    }
  }
}

void ClientBook::AddToSession(std::size_t number) {
  const ClientOp& op = history_[number];
  if (op.kind == ClientOpKind::kOpenSession && !op.request_id.empty()) {
    const auto [found, added] =
        request_at_.try_emplace({op.name_space, op.request_id}, requests_.size());
    if (added) {
      requests_.emplace_back();
      requests_.back().of_session = true;
    }
    requests_[found->second].asks.push_back(number);
  }
  if (op.session.empty()) {
    return;
  }
  const auto [found, added] =
      session_at_.try_emplace({op.name_space, op.session}, sessions_.size());
  if (added) {
    sessions_.emplace_back();
    sessions_.back().id = op.session;
  }
  SessionEntry& session = sessions_[found->second];
  session.ops.push_back(number);
  if (op.kind == ClientOpKind::kCloseSession) {
    if (op.answer != ClientAnswer::kNo) {
      session.may_end = std::min(session.may_end, op.invoked);
    }
  } else if (op.answer == ClientAnswer::kYes) {
    session.promised = std::max(session.promised, SentAt(op) + Sure(op.remaining));
  }
}

void ClientBook::JoinLeasesToSessions() {
  for (std::size_t place = 0; place < leases_.size(); ++place) {
    const Key key{resources_[leases_[place].resource].name_space, leases_[place].session};
    if (const auto session = session_at_.find(key); session != session_at_.end()) {
      sessions_[session->second].leases.push_back(place);
    }
  }
}

void ClientBook::EndBySession(const SessionEntry& session) {
  for (const std::size_t place : session.leases) {
    leases_[place].may_end = std::min(leases_[place].may_end, session.may_end);
  }
}

void ClientBook::EndByCancel(const RequestEntry& request) {
  if (request.lease == kNoPlace) {
    return;
  }
  LeaseEntry& lease = leases_[request.lease];
  for (const std::size_t number : request.cancels) {
    const ClientOp& op = history_[number];
    const bool ends =
        op.answer == ClientAnswer::kNone || op.cancel == core::CancelResult::kProvisionalReleased;
    // A lease that was confirmed before is none of its business.
    if (ends && op.invoked <= lease.confirmed) {
      lease.may_end = std::min(lease.may_end, op.invoked);
    } else if (op.cancel == core::CancelResult::kStillGranted && op.invoked > lease.proven_until) {
      lease.proven_until = op.invoked;
      lease.proven_op = number;
    }
  }
}

// A hold that is confirmed lasts as long as its session: what the session was promised before the
// lock was asked for holds for it, and so does each keepalive as long as the number of revocations
// is the one that was known then.
void ClientBook::PromiseBySession(const SessionEntry& session) {
  for (const std::size_t place : session.leases) {
    LeaseEntry& lease = leases_[place];
    if (lease.confirmed == BootTime::max()) {
      continue;
    }
    std::uint64_t known = 0;
    for (const std::size_t number : session.ops) {
      const ClientOp& op = history_[number];
      if (op.kind != ClientOpKind::kKeepAlive || op.answer != ClientAnswer::kYes) {
        continue;
      }
      const bool before = op.answered.has_value() && *op.answered < lease.invoked;
      known = before ? std::max(known, op.revocations) : known;
      if (before || op.revocations == known) {
        Promise(lease, number);
      }
    }
  }
}

}  // namespace holdfast::check

// How the messages of locks are stored and sent (Archive) and shown (Show, see
// service/core/fields.h).
#pragma once

#include <memory>

#include "service/core/locks/messages.h"
#include "service/core/runs/fields.h"

namespace holdfast::core {

template <typename A>
void Archive(A& a, Share& v) {
  a(v.limit, v.permits);
}
template <typename S>
void Show(S& s, const Share& v) {
  s("mode", "SHARED");
  s.IfAny("limit", v.limit);
  s("permits", v.permits);
}

template <typename A>
void Archive(A& a, SharedHold& v) {
  a(v.share, v.generation, v.slot);
}
template <typename S>
void Show(S& s, const SharedHold& v) {
  Show(s, v.share);
  s("generation", v.generation);
  if (v.slot.has_value()) {
    s("slot", *v.slot);
  }
}

template <typename A>
void Archive(A& a, SharingView& v) {
  a(v.holders, v.delayed, v.permits, v.limit);
}
template <typename S>
void Show(S& s, const SharingView& v) {
  s("shared_holders", v.holders);
  s.IfAny("delayed_holds", v.delayed);
  s("permits_in_use", v.permits);
  s.IfAny("effective_limit", v.limit);
}

// Nothing about sharing is shown for an exclusive lock.
template <typename S, typename T>
void ShowIfShared(S& s, const std::optional<T>& value) {
  if (value.has_value()) {
    Show(s, *value);
  }
}

template <typename A>
void Archive(A& a, Acquire& c) {
  a(c.resource, c.request_id, c.owner, c.ttl, c.session, c.wait, c.metadata, c.campaign, c.value,
    c.client, c.lease_id);
}
template <typename A>
void ArchiveAdded(A& a, Acquire& c, std::uint32_t level) {
  if (level >= kSharedLocksLevel) {
    a(c.share);
  }
}
template <typename S>
void Show(S& s, const Acquire& c) {
  s.Id("request", c.request_id);
  s.Drawn("lease", c.lease_id);
  s.Id("session", c.session);
  s.IfAny("owner", c.owner);
  s.IfAny("ttl", c.ttl);
  s.IfAny("wait", c.wait);
  s.IfAny("value", c.value);
  ShowIfShared(s, c.share);
  s.Texts("metadata", c.metadata);
}

template <typename A>
void Archive(A& a, Renew& c) {
  a(c.resource, c.lease_id);
}
template <typename S>
void Show(S& s, const Renew& c) {
  s.Id("lease", c.lease_id);
}

template <typename A>
void Archive(A& a, Release& c) {
  a(c.resource, c.lease_id);
}
template <typename S>
void Show(S& s, const Release& c) {
  s.Id("lease", c.lease_id);
}

template <typename A>
void Archive(A& a, Cancel& c) {
  a(c.resource, c.request_id, c.owner, c.client);
}
template <typename S>
void Show(S& s, const Cancel& c) {
  s.Id("request", c.request_id);
  s.IfAny("owner", c.owner);
}

template <typename A>
void Archive(A& a, Detach& c) {
  a(c.waiter, c.attachment);
}
template <typename S>
void Show(S& s, const Detach& c) {
  s("waiter", c.waiter);
  s("attachment", c.attachment);
}

template <typename A>
void Archive(A& a, Break& c) {
  a(c.resource, c.reason, c.dry_run, c.now, c.unsafe);
}
template <typename A>
void ArchiveAdded(A& a, Break& c, std::uint32_t level) {
  if (level >= kSharedLocksLevel) {
    a(c.token);
  }
}
template <typename S>
void Show(S& s, const Break& c) {
  if (c.token != 0) {
    s.Token("fencing_token", c.token);
  }
  s.IfAny("reason", c.reason);
  s.IfAny("now", c.now);
  s.IfAny("unsafe", c.unsafe);
  s.IfAny("dry_run", c.dry_run);
}

template <typename A>
void Archive(A& a, Proclaim& c) {
  a(c.resource, c.lease_id, c.value);
}
template <typename S>
void Show(S& s, const Proclaim& c) {
  s.Id("lease", c.lease_id);
  s.IfAny("value", c.value);
}

template <typename A>
void Archive(A& /*a*/, Done& /*o*/) {}
template <typename S>
void Show(S& s, const Done& /*o*/) {
  s.Word("outcome", "DONE");
}

template <typename A>
void Archive(A& a, HolderView& v) {
  a(v.owner, v.principal, v.token, v.lease_id, v.held_for, v.left, v.since, v.provisional,
    v.revoking, v.session, v.metadata);
}
template <typename S>
void Show(S& s, const HolderView& v) {
  s("owner", v.owner);
  s("principal", v.principal);
  s.Token("fencing_token", v.token);
  s.Mark("lease", v.lease_id);
  s("held_for", v.held_for);
  s("left", v.left);
  s.IfAny("provisional", v.provisional);
  s.IfAny("revoking", v.revoking);
  ShowIfShared(s, v.shared);
}
// Archives a list that only releases with shared locks read.
template <typename A>
void ArchiveHolders(A& a, std::vector<HolderView>& holders) {
  a(holders);
  for (HolderView& holder : holders) {
    a(holder.shared);
  }
}

template <typename A>
void Archive(A& a, std::unique_ptr<HolderView>& holder) {
  bool there = holder != nullptr;
  a(there);
  if (there) {
    if constexpr (A::kReading) {
      holder = std::make_unique<HolderView>();
    }
    a(*holder);
  }
}
template <typename A>
void ArchiveSharing(A& a, std::optional<SharingView>& sharing,
                    std::unique_ptr<HolderView>& holder) {
  a(sharing);
  if (holder != nullptr) {
    a(holder->shared);
  }
}
template <typename S>
void ShowHolder(S& s, const std::unique_ptr<HolderView>& holder) {
  if (holder != nullptr) {
    s.Inner("holder", *holder);
  }
}

template <typename A>
void Archive(A& a, Granted& o) {
  a(o.lease_id, o.token, o.ttl, o.remaining, o.provisional, o.guarantee, o.expires_at);
}
template <typename A>
void ArchiveAdded(A& a, Granted& o, std::uint32_t level) {
  if (level >= kSharedLocksLevel) {
    a(o.shared);
  }
}
template <typename S>
void Show(S& s, const Granted& o) {
  s.Word("outcome", "GRANTED");
  s.Token("fencing_token", o.token);
  s.Id("lease", o.lease_id);
  s("ttl", o.ttl);
  s("remaining", o.remaining);
  s("guarantee", GuaranteeName(o.guarantee));
  s.IfAny("provisional", o.provisional);
  ShowIfShared(s, o.shared);
}

template <typename A>
void Archive(A& a, Refused& o) {
  a(o.code, o.cause, o.queue_length, o.retry_after, o.limit, o.holder);
}
template <typename A>
void ArchiveAdded(A& a, Refused& o, std::uint32_t level) {
  if (level >= kSharedLocksLevel) {
    ArchiveSharing(a, o.sharing, o.holder);
  }
}
template <typename S>
void Show(S& s, const Refused& o) {
  s.Word("outcome", RefusalName(o.code));
  s.IfAny("cause", o.cause);
  ShowHolder(s, o.holder);
  s("queue_length", o.queue_length);
  if (o.retry_after.has_value()) {
    s("retry_after", *o.retry_after);
  }
  s.IfAny("limit", o.limit);
  ShowIfShared(s, o.sharing);
}

template <typename A>
void Archive(A& a, Queued& o) {
  a(o.waiter, o.attachment, o.queue_length);
}
template <typename S>
void Show(S& s, const Queued& o) {
  s.Word("outcome", "WAITING");
  s("waiter", o.waiter);
  s("attachment", o.attachment);
  s("queue_length", o.queue_length);
}

template <typename A>
void Archive(A& a, Renewed& o) {
  a(o.ttl, o.remaining);
}
template <typename S>
void Show(S& s, const Renewed& o) {
  s.Word("outcome", "RENEWED");
  s("ttl", o.ttl);
  s("remaining", o.remaining);
}

template <typename A>
void Archive(A& a, NotRenewed& o) {
  a(o.cause, o.remaining, o.reason);
}
template <typename S>
void Show(S& s, const NotRenewed& o) {
  s.Word("outcome", "NOT_RENEWED");
  s.IfAny("cause", o.cause);
  s("remaining", o.remaining);
  s.IfAny("reason", o.reason);
}

template <typename A>
void Archive(A& a, Released& o) {
  a(o.released, o.cause);
}
template <typename S>
void Show(S& s, const Released& o) {
  s.Word("outcome", o.released ? "RELEASED" : "NOT_RELEASED");
  s.IfAny("cause", o.cause);
}

template <typename A>
void Archive(A& a, Cancelled& o) {
  a(o.result);
}
template <typename S>
void Show(S& s, const Cancelled& o) {
  s.Word("outcome", CancelResultName(o.result));
}

template <typename A>
void Archive(A& a, Broken& o) {
  a(o.result, o.next_owner, o.holder);
}
template <typename A>
void ArchiveAdded(A& a, Broken& o, std::uint32_t level) {
  if (level >= kSharedLocksLevel) {
    ArchiveSharing(a, o.sharing, o.holder);
    ArchiveHolders(a, o.holders);
  }
}
template <typename S>
void Show(S& s, const Broken& o) {
  s.Word("outcome", BreakResultName(o.result));
  ShowHolder(s, o.holder);
  s.IfAny("next_owner", o.next_owner);
  if (o.sharing.has_value()) {
    Show(s, *o.sharing);
    s.List("holders", o.holders);
  }
}

template <typename A>
void Archive(A& a, Proclaimed& o) {
  a(o.proclaimed, o.cause);
}
template <typename S>
void Show(S& s, const Proclaimed& o) {
  s.Word("outcome", o.proclaimed ? "PROCLAIMED" : "NOT_PROCLAIMED");
  s.IfAny("cause", o.cause);
}

template <typename A>
void Archive(A& a, Describe& q) {
  a(q.name_space, q.resource);
}
template <typename A>
void Archive(A& a, ListHolders& q) {
  a(q.name_space, q.resource, q.page_size, q.after);
}
template <typename A>
void Archive(A& a, List& q) {
  a(q.name_space, q.prefix, q.page_size, q.after);
}
template <typename A>
void Archive(A& a, CheckToken& q) {
  a(q.name_space, q.resource, q.token);
}
template <typename A>
void Archive(A& a, Leader& q) {
  a(q.name_space, q.resource);
}

template <typename A>
void Archive(A& a, WaiterView& v) {
  a(v.owner, v.principal, v.waiting_for, v.wait_left, v.detached);
}
template <typename S>
void Show(S& s, const WaiterView& v) {
  s("owner", v.owner);
  s("principal", v.principal);
  s("waiting_for", v.waiting_for);
  s("wait_left", v.wait_left);
  s("detached", v.detached);
  ShowIfShared(s, v.share);
}

template <typename A>
void Archive(A& a, TransitionView& v) {
  a(v.index, v.at, v.cause, v.token, v.owner, v.reason);
}
template <typename S>
void Show(S& s, const TransitionView& v) {
  s("index", v.index);
  s("at", v.at);
  s("cause", CauseName(v.cause));
  s.Token("fencing_token", v.token);
  s("owner", v.owner);
  s.IfAny("reason", v.reason);
  if (v.shared_holders.has_value()) {
    s("mode", "SHARED");
    s("shared_holders", *v.shared_holders);
  }
}

template <typename A>
void Archive(A& a, ResourceView& v) {
  a(v.resource, v.state, v.delay_left, v.queue_length, v.queue, v.transitions, v.guarantee, v.value,
    v.holder);
}
template <typename A>
void ArchiveAdded(A& a, ResourceView& v, std::uint32_t level) {
  if (level < kSharedLocksLevel) {
    return;
  }
  ArchiveSharing(a, v.sharing, v.holder);
  ArchiveHolders(a, v.holders);
  for (WaiterView& waiter : v.queue) {
    a(waiter.share);
  }
  for (TransitionView& transition : v.transitions) {
    a(transition.shared_holders);
  }
  if (level >= kCalendarLevel) {
    a(v.last_success);
  }
}
template <typename S>
void ShowState(S& s, const ResourceView& v) {
  s.Word("state", ResourceStateName(v.state));
  ShowHolder(s, v.holder);
  if (v.state == ResourceState::kDelayed) {
    s("delay_left", v.delay_left);
  }
  s("queue_length", v.queue_length);
  ShowIfShared(s, v.sharing);
}
template <typename S>
void Show(S& s, const ResourceView& v) {
  ShowState(s, v);
  s("guarantee", GuaranteeName(v.guarantee));
  s.IfAny("value", v.value);
  if (v.sharing.has_value()) {
    s.List("holders", v.holders);
  }
  s.List("queue", v.queue);
  s.List("transitions", v.transitions);
  if (v.last_success.has_value()) {
    s.Inner("last_success", *v.last_success);
  }
}

template <typename A>
void Archive(A& a, HoldersView& v) {
  ArchiveHolders(a, v.holders);
  a(v.more);
}
template <typename S>
void Show(S& s, const HoldersView& v) {
  s.List("holders", v.holders);
  if (v.more && !v.holders.empty()) {
    s.Token("next", v.holders.back().token);
  }
}

template <typename A>
void Archive(A& a, ListView& v) {
  a(v.items, v.more, v.last);
}
template <typename A>
void ArchiveAdded(A& a, ListView& v, std::uint32_t level) {
  for (ResourceView& item : v.items) {
    ArchiveAdded(a, item, level);
  }
}
struct ListedResource {  // A row of a list has the name, but no history.
  const ResourceView& view;
};
template <typename S>
void Show(S& s, const ListedResource& v) {
  s("resource", v.view.resource);
  ShowState(s, v.view);
}
template <typename S>
void Show(S& s, const ListView& v) {
  std::vector<ListedResource> rows;
  rows.reserve(v.items.size());
  for (const ResourceView& item : v.items) {
    rows.push_back({item});
  }
  s.List("items", rows);
  if (v.more) {
    s("next", v.last);
  }
}

template <typename A>
void Archive(A& a, TokenView& v) {
  a(v.verdict);
}
template <typename S>
void Show(S& s, const TokenView& v) {
  s.Word("verdict", TokenVerdictName(v.verdict));
}

template <typename A>
void Archive(A& a, LeaderView& v) {
  a(v.vacant, v.value, v.token, v.owner, v.since, v.left);
}
template <typename S>
void Show(S& s, const LeaderView& v) {
  s("vacant", v.vacant);
  if (!v.vacant) {
    s("value", v.value);
    s.Token("fencing_token", v.token);
    s("owner", v.owner);
    s("left", v.left);
  }
}

}  // namespace holdfast::core

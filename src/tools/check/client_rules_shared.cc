// The rules about shared locks. Tokens give the order of the grants of a resource, and the promises
// that clients received show which earlier holds still existed at each grant.
#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tools/check/client_rules.h"

namespace holdfast::check {
namespace {

// A detached waiter may be overtaken. An agent or a proxy can lose its link and attach the waiter
// again without the client's knowledge, so the rule allows for this many such events in one wait.
constexpr std::size_t kHiddenDetachesMax = 2;
// A violated limit names at most this many of the other holds.
constexpr std::size_t kHoldsShown = 16;

std::string ModeText(const std::optional<core::Share>& share) {
  if (!share.has_value()) {
    return "exclusive";
  }
  return share->limit == 0 ? "shared"
                           : "shared with " + std::to_string(share->permits) + " of " +
                                 std::to_string(share->limit) + " permits";
}

// Returns what is wrong with the slot of a shared grant, or nothing.
std::optional<std::string> FindSlotError(const ClientOp& grant, const core::SharedHold& hold) {
  if (!hold.slot.has_value()) {
    return "no slot";
  }
  const std::string slot = "slot " + std::to_string(*hold.slot);
  if (!hold.share.HasSlot() || *hold.slot >= hold.share.limit) {
    return slot + ", although it is " + ModeText(hold.share);
  }
  // The tokens of a slot rise because they are those of its holders, whose order I2 checks.
  if (grant.slot_token.value_or(grant.token) != grant.token) {
    return "token " + std::to_string(grant.slot_token.value_or(0)) + " in the fence of " + slot;
  }
  return std::nullopt;
}

// Walks through the grants of one resource, and keeps the earlier holds that provably still exist.
class HoldSweep {
 public:
  HoldSweep(const ClientBook& book, Findings& findings) : book_(book), findings_(findings) {}

  void Run(const ResourceEntry& resource) {
    // A lease was granted before any lease with a higher token was received.
    std::vector<const LeaseEntry*> witnesses(resource.leases.size());
    const LeaseEntry* first = nullptr;
    for (std::size_t i = resource.leases.size(); i-- > 0;) {
      const LeaseEntry& lease = book_.leases()[resource.leases[i]];
      first = first == nullptr || lease.answered <= first->answered ? &lease : first;
      witnesses[i] = first;
    }
    for (std::size_t i = 0; i < resource.leases.size(); ++i) {
      const Grant grant{book_.leases()[resource.leases[i]], *witnesses[i]};
      std::erase_if(holds_,
                    [&](const LeaseEntry* hold) { return InForceUntil(*hold) <= grant.by(); });
      CheckCompatibility(grant);
      if (const std::optional<core::SharedHold>& hold = grant.lease.hold; hold.has_value()) {
        CheckLimits(grant, *hold);
        CheckSlot(grant, *hold);
        CheckGeneration(grant, *hold);
      }
      holds_.push_back(&grant.lease);
    }
  }

 private:
  struct Grant {
    const LeaseEntry& lease;
    const LeaseEntry& witness;  // Its response shows that `lease` had been granted.

    BootTime by() const { return witness.answered; }
  };

  static BootTime CurrentUntil(const LeaseEntry& lease) {
    return std::min(lease.unbroken, lease.may_end);
  }

  // A hold that expires keeps its mode, permits, limit and slot for the lock-delay (H6).
  BootTime InForceUntil(const LeaseEntry& lease) const {
    const bool is_delayed = lease.expired && lease.confirmed != BootTime::max();
    const Duration delay = is_delayed ? book_.Sure(book_.options().lock_delay) : Duration{};
    return std::min(lease.unbroken + delay, lease.may_end);
  }

  static std::string Beside(const Grant& grant, const LeaseEntry& other) {
    return CurrentUntil(other) > grant.by() ? " while " + LeaseText(other) + " was held"
                                            : " during the lock-delay of " + LeaseText(other);
  }

  void Report(ClientRule rule, const Grant& grant, const std::string& text,
              std::vector<std::size_t> evidence) {
    evidence.push_back(grant.witness.grant_op);
    std::vector<std::size_t> ops{grant.lease.grant_op};
    for (const std::size_t op : evidence) {
      if (std::find(ops.begin(), ops.end(), op) == ops.end()) {
        ops.push_back(op);
      }
    }
    findings_.Violated(rule, LeaseText(grant.lease) + " " + text, std::move(ops));
  }

  // Two exclusive leases are left to I1 and I7.
  void CheckCompatibility(const Grant& grant) {
    findings_.Checked(ClientRule::kCompatibility);
    const bool is_shared = grant.lease.hold.has_value();
    for (const LeaseEntry* other : holds_) {
      if (other->hold.has_value() != is_shared) {
        return Report(ClientRule::kCompatibility, grant,
                      (is_shared ? "was granted to a reader" : "was granted to a writer") +
                          Beside(grant, *other),
                      {other->grant_op, other->unbroken_op});
      }
    }
  }

  void CheckLimits(const Grant& grant, const core::SharedHold& hold) {
    std::uint64_t permits = hold.share.permits;
    std::uint32_t limit = hold.share.limit;
    std::vector<std::size_t> evidence;
    for (const LeaseEntry* other : holds_) {
      if (!other->hold.has_value()) {
        continue;
      }
      const core::Share& share = other->hold->share;
      permits += share.permits;
      limit = limit == 0 || (share.limit != 0 && share.limit < limit) ? share.limit : limit;
      if (evidence.size() < kHoldsShown) {
        evidence.push_back(other->grant_op);
      }
    }
    if (limit == 0) {
      return;
    }
    findings_.Checked(ClientRule::kLimit);
    if (permits > limit) {
      Report(ClientRule::kLimit, grant,
             "brought the permits in use to " + std::to_string(permits) +
                 ", although a hold had the limit " + std::to_string(limit),
             std::move(evidence));
    }
  }

  void CheckSlot(const Grant& grant, const core::SharedHold& hold) {
    if (!hold.slot.has_value()) {
      return;
    }
    for (const LeaseEntry* other : holds_) {
      if (other->hold.has_value() && other->hold->slot == hold.slot) {
        return Report(
            ClientRule::kSlot, grant,
            "got slot " + std::to_string(*hold.slot) + " a second time," + Beside(grant, *other),
            {other->grant_op, other->unbroken_op});
      }
    }
  }

  // After a restore, a new generation may start beside restored holds. Those cannot be renewed, so
  // only a hold that was renewed after the grant is certain to belong to the same generation.
  void CheckGeneration(const Grant& grant, const core::SharedHold& hold) {
    for (const LeaseEntry* other : holds_) {
      if (other->hold.has_value() && other->hold->generation != hold.generation &&
          CurrentUntil(*other) > grant.by() && other->renewal_op != kNoPlace &&
          book_.history()[other->renewal_op].invoked > grant.by()) {
        return Report(ClientRule::kFence, grant,
                      "got generation " + std::to_string(hold.generation) + Beside(grant, *other) +
                          " with generation " + std::to_string(other->hold->generation),
                      {other->grant_op, other->renewal_op});
      }
    }
  }

  const ClientBook& book_;
  Findings& findings_;
  std::vector<const LeaseEntry*> holds_;
};

// Returns whether, as far as the client knows, a single attempt of the request waited from the
// first query to the second. A retry would have attached the waiter again.
bool WaitedWithoutRetry(const ClientBook& book, const RequestEntry& request, const ClientOp& first,
                        const ClientOp& second) {
  const ClientOp& ask = book.history()[request.asks.front()];
  return ask.answered.has_value() && ClientBook::SentAt(ask) <= first.answered &&
         (request.asks.size() == 1 || book.history()[request.asks[1]].invoked > second.answered);
}

// Returns a lease that was requested after the first query and received before the second, or null.
const LeaseEntry* FindGrantBetween(const std::vector<const LeaseEntry*>& by_invoked,
                                   const ClientOp& first, const ClientOp& second) {
  auto lease = std::partition_point(by_invoked.begin(), by_invoked.end(), [&](const auto* one) {
    return one->invoked <= first.answered;
  });
  for (; lease != by_invoked.end() && (*lease)->invoked < second.invoked; ++lease) {
    if ((*lease)->answered < second.invoked) {
      return *lease;
    }
  }
  return nullptr;
}

void CheckWaiter(const ClientBook& book, const RequestEntry& request,
                 const std::vector<const LeaseEntry*>& by_invoked, Findings& findings) {
  std::size_t overtaken = 0;
  std::vector<std::size_t> ops{request.asks.front()};
  // Each overtaking counts in a period of its own, which would have needed its own detachment.
  std::size_t begin = 0;
  for (std::size_t i = 1; i < request.seen_waiting.size(); ++i) {
    const ClientOp& first = book.history()[request.seen_waiting[begin]];
    const ClientOp& second = book.history()[request.seen_waiting[i]];
    if (!WaitedWithoutRetry(book, request, first, second)) {
      begin = i;
      continue;
    }
    findings.Checked(ClientRule::kOrder);
    const LeaseEntry* lease = FindGrantBetween(by_invoked, first, second);
    if (lease == nullptr) {
      continue;
    }
    ops.insert(ops.end(), {request.seen_waiting[begin], lease->grant_op});
    begin = i;
    if (++overtaken > kHiddenDetachesMax) {
      ops.push_back(request.seen_waiting[i]);
      return findings.Violated(ClientRule::kOrder,
                               "an attached waiter was overtaken by " + std::to_string(overtaken) +
                                   " later requests, the last of which got " + LeaseText(*lease),
                               std::move(ops));
    }
  }
}

}  // namespace

void CheckModes(const ClientBook& book, Findings& findings) {
  for (std::size_t number = 0; number < book.history().size(); ++number) {
    const ClientOp& op = book.history()[number];
    if (op.kind != ClientOpKind::kAcquire || op.answer != ClientAnswer::kYes ||
        (!op.share.has_value() && !op.hold.has_value())) {
      continue;
    }
    const std::string lease = "the lease with token " + std::to_string(op.token);
    findings.Checked(ClientRule::kMode);
    const auto granted = op.hold.has_value() ? std::optional(op.hold->share) : std::nullopt;
    if (granted != op.share) {
      findings.Violated(ClientRule::kMode,
                        lease + " was requested as " + ModeText(op.share) + ", but granted as " +
                            ModeText(granted),
                        {number});
    }
    if (op.hold.has_value() && (op.hold->share.HasSlot() || op.hold->slot.has_value())) {
      findings.Checked(ClientRule::kSlot);
      if (const std::optional<std::string> error = FindSlotError(op, *op.hold)) {
        findings.Violated(ClientRule::kSlot, lease + " has " + *error, {number});
      }
    }
  }
}

void CheckSharedHolds(const ClientBook& book, Findings& findings) {
  for (const ResourceEntry& resource : book.resources()) {
    if (resource.has_shared) {
      HoldSweep(book, findings).Run(resource);
    }
  }
}

void CheckGenerations(const ClientBook& book, Findings& findings) {
  for (const ResourceEntry& resource : book.resources()) {
    const LeaseEntry* previous = nullptr;
    for (const std::size_t place : resource.leases) {
      const LeaseEntry& lease = book.leases()[place];
      const LeaseEntry* before = std::exchange(previous, &lease);
      if (!lease.hold.has_value()) {
        continue;
      }
      findings.Checked(ClientRule::kFence);
      const core::Token generation = lease.hold->generation;
      const std::string text = LeaseText(lease) + " has generation " + std::to_string(generation);
      // A later writer has a higher token than this lease, and therefore fences out its generation.
      if (generation == 0 || generation > lease.token) {
        findings.Violated(ClientRule::kFence, text + ", which is no token up to its own",
                          {lease.grant_op});
      } else if (before != nullptr &&
                 (before->hold.has_value() ? generation < before->hold->generation
                                           : generation <= before->token)) {
        findings.Violated(ClientRule::kFence,
                          text + ", which is too low after " + LeaseText(*before),
                          {lease.grant_op, before->grant_op});
      }
    }
  }
}

void CheckOrder(const ClientBook& book, Findings& findings) {
  for (const ResourceEntry& resource : book.resources()) {
    std::vector<const LeaseEntry*> by_invoked;
    by_invoked.reserve(resource.leases.size());
    for (const std::size_t place : resource.leases) {
      by_invoked.push_back(&book.leases()[place]);
    }
    std::stable_sort(by_invoked.begin(), by_invoked.end(),
                     [](const auto* a, const auto* b) { return a->invoked < b->invoked; });
    for (const std::size_t place : resource.requests) {
      CheckWaiter(book, book.requests()[place], by_invoked, findings);
    }
  }
}

}  // namespace holdfast::check

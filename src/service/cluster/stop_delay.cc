#include "service/cluster/stop_delay.h"

#include <algorithm>
#include <utility>

#include <fmt/core.h>

#include "common/base/check.h"
#include "common/base/planted.h"

namespace holdfast::cluster {
namespace {

// A smaller cluster has no quorum without any one of its machines.
constexpr std::size_t kMachinesMin = 3;

// Whether the machines for which `counts` is true have a quorum and a node that serves.
template <typename Predicate>
bool CanServe(const Observation& seen, Predicate counts) {
  if (!seen.view.has_value()) {
    return false;
  }
  int balance = 0;
  bool has_node = false;
  for (const Member& member : seen.view->members) {
    const bool stays = seen.IsHealthy(member) && counts(*seen.ReportOf(member));
    balance += member.is_learner ? 0 : stays ? 1 : -1;
    has_node = has_node || (stays && seen.ReportOf(member)->node_is_ready);
  }
  return balance > 0 && has_node;
}

bool IsStopping(const Contact& contact) {
  return contact.report.has_value() && contact.report->stopping != Stopping::kNo;
}

bool KeepsServing(const Contact& contact) {
  return contact.report.has_value() && contact.report->has_quorum && !IsStopping(contact);
}

std::string DescribeNeed(const Observation& seen) {
  std::string names;
  for (const Contact& contact : seen.contacts) {
    if (!contact.report.has_value() || !contact.report->has_quorum ||
        !contact.report->node_is_ready) {
      names += (names.empty() ? "" : ", ") + contact.machine.name;
    }
  }
  return names.empty() ? "another machine stops first"
                       : fmt::format("the cluster needs it until {} can serve", names);
}

}  // namespace

StopDelay::StopDelay(std::string self, Duration limit, BootTime now)
    : self_(std::move(self)),
      ends_at_(now + limit),
      served_at_(now),
      stopping_(HasEnded(now) ? Stopping::kLeaving : Stopping::kWaiting) {}

StopDelay::Step StopDelay::Plan(const Observation& seen, BootTime now) {
  // All machines stop when the release is removed, and then there is no service to protect.
  if (CanServe(seen, [](const Report& /*report*/) { return true; }) &&
      std::ranges::any_of(seen.contacts, KeepsServing)) {
    served_at_ = now;
  }
  const Report* own = seen.ReportOf(self_);
  const bool is_dispensable = own != nullptr && (own->membership.phase != Phase::kVoter ||
                                                 own->membership.machines.size() < kMachinesMin);
  HF_CHECK(!seen.contacts.empty(), "a survey asks at least this machine");
  if (is_dispensable || now - served_at_ >= kOutageTime ||
      std::ranges::all_of(seen.contacts, IsStopping)) {
    stopping_ = Stopping::kLeaving;
    return {.stops = true};
  }
  // Of the machines that wait, the one with the highest name goes first.
  const bool is_spare = CanServe(seen, [&](const Report& other) {
    return other.membership.name != self_ &&
           (other.stopping == Stopping::kNo ||
            (other.stopping == Stopping::kWaiting && other.membership.name < self_));
  });
  // If two machines announce that they leave, at least one of them sees the other in its survey.
  const bool has_announced = stopping_ == Stopping::kLeaving || Planted(Bug::kStopsWithoutNotice);
  stopping_ = is_spare ? Stopping::kLeaving : Stopping::kWaiting;
  return {is_spare && has_announced, is_spare ? "" : DescribeNeed(seen)};
}

}  // namespace holdfast::cluster

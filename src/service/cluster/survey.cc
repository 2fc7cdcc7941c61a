#include "service/cluster/survey.h"

#include <algorithm>
#include <utility>

#include <fmt/core.h>

#include "common/base/check.h"

namespace holdfast::cluster {
namespace {

// Returns why the report is not from the machine that was meant, or an empty string.
std::string WhyWrongMachine(const Machine& machine, const Report& report,
                            const std::string& region) {
  if (!machine.name.empty() && report.membership.name != machine.name) {
    return fmt::format("{} runs as {}; check which folder was copied there", machine.host,
                       report.membership.name);
  }
  if (!region.empty() && !report.region.empty() && report.region != region) {
    return fmt::format("{} belongs to region {}", machine.host, report.region);
  }
  return {};
}

// Collects the contacts of one survey.
class Surveyor {
 public:
  Surveyor(const ReportRequester& request, const std::string& region)
      : request_(request), region_(region) {}

  Observation& seen() { return seen_; }

  // Asks the machines that have not been asked yet. Returns whether there were any.
  bool Ask(const Machines& machines) {
    Machines batch;
    for (const Machine& machine : machines) {
      if (!IsListed(asked_, machine)) {
        asked_.push_back(machine);
        batch.push_back(machine);
      }
    }
    if (batch.empty()) {
      return false;
    }
    std::vector<Contact> contacts = request_(batch);
    HF_CHECK(contacts.size() == batch.size(), "each machine that is asked has one contact");
    for (Contact& contact : contacts) {
      if (contact.report.has_value()) {
        contact.error = WhyWrongMachine(contact.machine, *contact.report, region_);
      }
      if (!contact.error.empty()) {
        contact.report.reset();
      }
      seen_.contacts.push_back(std::move(contact));
    }
    return true;
  }

 private:
  const ReportRequester& request_;
  const std::string& region_;
  Machines asked_;
  Observation seen_;
};

// Returns null if no voter responds, or if the newest cluster reports no quorum.
const View* FindNewestView(const Observation& seen) {
  const Report* newest = seen.NewestCluster();
  const View* view = nullptr;
  for (const Contact& contact : seen.contacts) {
    if (newest != nullptr && contact.report.has_value() && contact.report->view.has_value() &&
        contact.report->membership.cluster == newest->membership.cluster &&
        (view == nullptr || contact.report->view->revision > view->revision)) {
      view = &*contact.report->view;
    }
  }
  return view;
}

// Returns the machines to which the reports so far lead.
Machines FindNamedMachines(const Observation& seen) {
  Machines named;
  const Report* newest = seen.NewestCluster();
  if (newest != nullptr) {
    named = newest->membership.machines;
  }
  if (const View* view = FindNewestView(seen); view != nullptr) {
    AddMissing(view->machines, named);
    AddMissing(view->VotingMachines(), named);
    return named;
  }
  // Without a view, that list may be outdated. Another voter may have a later one, and a machine
  // that has left still knows its successors.
  for (const Contact& contact : seen.contacts) {
    if (!contact.report.has_value()) {
      continue;
    }
    const Membership& other = contact.report->membership;
    const bool is_fellow_voter = newest != nullptr && other.phase == Phase::kVoter &&
                                 other.cluster == newest->membership.cluster;
    if (is_fellow_voter || other.phase == Phase::kNoMember) {
      AddMissing(other.machines, named);
    }
  }
  return named;
}

// A machine that joined with release 0.4.0 has not stored whom its cluster's recovery asked. Its
// report must not make that recovery count as knowing of every machine.
void CompleteAskedMachines(Observation& seen) {
  for (Contact& contact : seen.contacts) {
    if (contact.report.has_value() && contact.report->membership.asked.empty()) {
      Membership& membership = contact.report->membership;
      membership.asked = FindAskedMachines(membership.cluster, seen);
    }
  }
}

// One supervisor may have been reached both through a bare address and through its listed one,
// which can be spelled differently. The listed one is kept.
void NameAddresses(std::vector<Contact>& contacts) {
  for (Contact& contact : contacts) {
    if (!contact.machine.name.empty() || !contact.report.has_value()) {
      continue;
    }
    Machine named = contact.machine;
    named.name = contact.report->membership.name;
    const bool is_duplicate = std::ranges::any_of(contacts, [&](const Contact& other) {
      return other.machine == named ||
             (other.machine.name == named.name && other.report.has_value() &&
              other.report->instance == contact.report->instance);
    });
    if (!is_duplicate) {
      contact.machine = std::move(named);
    }
  }
  std::erase_if(contacts, [](const Contact& contact) { return contact.machine.name.empty(); });
}

// The send buffers to a silent machine can fill while the survey waits for that same machine.
void RefreshBlockedStreams(Surveyor again, Observation& seen) {
  Machines with_member;
  bool is_any_silent = false;
  for (const Contact& contact : seen.contacts) {
    if (!contact.report.has_value()) {
      is_any_silent = true;
    } else if (contact.report->member.has_value()) {
      with_member.push_back(contact.machine);
    }
  }
  if (!is_any_silent) {
    return;
  }
  again.Ask(with_member);
  for (Contact& contact : seen.contacts) {
    if (const Report* newer = again.seen().ReportOf(contact.machine.name);
        newer != nullptr && contact.report.has_value()) {
      contact.report->has_blocked_stream = newer->has_blocked_stream;
    }
  }
}

}  // namespace

Machines FindAskedMachines(const ClusterId& cluster, const Observation& seen) {
  for (const Contact& contact : seen.contacts) {
    if (contact.report.has_value() && contact.report->membership.cluster == cluster &&
        !contact.report->membership.asked.empty()) {
      return contact.report->membership.asked;
    }
  }
  return {};
}

Observation SurveyMachines(const Machines& machines, const ReportRequester& request,
                           const std::string& region) {
  Surveyor surveyor(request, region);
  for (Machines next = machines; surveyor.Ask(next);) {
    CompleteAskedMachines(surveyor.seen());
    next = FindNamedMachines(surveyor.seen());
  }
  Observation seen = std::move(surveyor.seen());
  NameAddresses(seen.contacts);
  if (const View* view = FindNewestView(seen); view != nullptr) {
    seen.view = *view;
  }
  if (seen.NewestCluster() != nullptr) {
    RefreshBlockedStreams(Surveyor(request, region), seen);
  }
  return seen;
}

}  // namespace holdfast::cluster

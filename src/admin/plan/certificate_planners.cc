#include "admin/plan/certificate_planners.h"

#include <algorithm>
#include <array>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "admin/plan/machine_list.h"
#include "common/base/check.h"
#include "common/base/id.h"
#include "common/base/planted.h"
#include "common/base/status_macros.h"
#include "service/cluster/health.h"
#include "service/cluster/setup/authorities.h"

namespace holdfast::admin {
namespace {

using cluster::kApiAuthority;

constexpr std::array kStageTitles = {
    "", "step 1: the machines trust the new CA", "step 2: the machines get new keys",
    "step 3: the machines refuse the old CA", "step 4: the API gets new keys"};

std::vector<std::string> ListNodeAuthorities(const Facts& facts) {
  if (facts.global() == nullptr) {
    return {cluster::kNodeAuthority};
  }
  return {cluster::kGlobalAuthority, cluster::kNodeAuthority};
}

// The text changes whenever a machine is added, removed or replaced, even if that is undone.
std::string DescribeMembers(const Facts& facts) {
  std::string text;
  for (const ClusterFacts& each : facts.clusters) {
    const cluster::View view = each.view();
    std::set<std::uint64_t> ids;
    for (const cluster::Member& member : view.members) {
      ids.insert(member.id);
    }
    text += fmt::format("{} {:x}\n", view.machines_revision, fmt::join(ids, " "));
  }
  return ToHex(Hash128(text));
}

bool DoAllRespond(const ClusterFacts& cluster) {
  return std::ranges::all_of(cluster.seen.contacts,
                             [](const cluster::Contact& each) { return each.report.has_value(); });
}

// Returns why no machine of the cluster may be changed now, or an empty string.
std::string WhyNotReady(const ClusterFacts& cluster) {
  if (std::string why = WhyNotSettled(cluster.seen, cluster.machines); !why.empty()) {
    return why;
  }
  for (const Machine& machine : cluster.machines) {
    const auto found = cluster.credentials.find(machine.name);
    if (found == cluster.credentials.end()) {
      return "the credentials of " + machine.name + " have yet to be read";
    }
    if (!found->second.ok()) {
      return found->second.error().message;
    }
  }
  return cluster.WhyNoQuorum();
}

CaStage StageOf(const Trust& trust, const std::string& next) {
  if (next.empty() || !trust.authorities.contains(next)) {
    return CaStage::kNone;
  }
  if (trust.issuer != next) {
    return CaStage::kTrustsNew;
  }
  return trust.authorities.size() == 1 ? CaStage::kRefusesOld : CaStage::kHasNewKeys;
}

// A region's machine gets its files for the global tier in the same stages, and so restarts no more
// often. `is_late` says that a CA without a successor has just been replaced.
CaStage StageOf(const Facts& facts, const ClusterFacts& cluster, const Machine& machine,
                bool is_late) {
  const auto newest = [&](const std::string& name) {
    const FolderAuthority authority = facts.folder.AuthorityOf(name);
    return authority.next.empty() && is_late ? authority.current : authority.next;
  };
  const Credentials& credentials = *cluster.credentials.at(machine.name);
  const CaStage stage = StageOf(credentials.node, newest(NodeAuthorityOf(cluster.name)));
  if (!credentials.tier.has_value()) {
    return stage;
  }
  return std::min(stage, StageOf(*credentials.tier, newest(cluster::kGlobalAuthority)));
}

Step Install(const ClusterFacts& cluster, const Machine& machine, CaStage stage) {
  return {cluster.name, InstallCredentials{machine, stage},
          kStageTitles.at(static_cast<std::size_t>(stage))};
}

// A machine that is about to restart is still healthy, so no other one may begin.
void PlanRestarts(const Facts& facts, Plan& plan) {
  for (const ClusterFacts& each : facts.clusters) {
    for (const Machine& machine : each.machines) {
      if (each.seen.ReportOf(machine.name)->needs_restart) {
        plan.Add(Install(each, machine, CaStage::kNone));
      }
    }
  }
}

void PlanProgress(const Facts& facts, const std::optional<CaProgress>& progress, Plan& plan) {
  for (const ClusterFacts& each : facts.clusters) {
    Record record = each.record->record;
    record.replacement = progress;
    plan.AddRecord(each, std::move(record),
                   progress.has_value() ? "how far the replacement of the CAs has got"
                                        : "that the CAs have been replaced");
  }
}

// An earlier run was interrupted just before its end. If the folder has begun another replacement
// since, the record is from an old copy of it.
bool HasOnlyRecordLeft(const Facts& facts) {
  const FolderAuthority api = facts.folder.AuthorityOf(kApiAuthority);
  return api.next.empty() && std::ranges::any_of(facts.clusters, [&](const ClusterFacts& each) {
           const auto progress = each.record.ok() ? each.record->record.replacement : std::nullopt;
           return progress.has_value() && progress->api_authority == api.current;
         });
}

bool HasIssued(const Facts& facts) {
  return std::ranges::any_of(ListNodeAuthorities(facts), [&](const std::string& name) {
    return facts.folder.AuthorityOf(name).has_issued;
  });
}

}  // namespace

Status RenewPlanner::AddSteps(const Facts& facts, BootTime /*now*/, Plan& plan) {
  if (facts.has_regions() && !facts.region_list.ok() && renewals_.empty()) {
    // The regions that the folder knows are renewed all the same.
    renewals_.push_back({{}, "other regions", facts.region_list.error()});
  }
  for (const ClusterFacts& each : facts.clusters) {
    HF_RETURN_IF_ERROR(CheckMayIssue(facts, each));
    for (const Machine& machine : each.machines) {
      const auto is_done = [&](const Renewal& renewal) {
        return renewal.cluster == each.name && renewal.machine == machine.name;
      };
      if (std::ranges::none_of(renewals_, is_done)) {
        plan.Add({each.name, RenewCertificates{machine}});
      }
    }
  }
  return {};
}

Status RenewPlanner::OnResult(const Step& step, const Result<Effect>& result) {
  renewals_.push_back(
      {step.cluster, std::get<RenewCertificates>(step.action).machine.name, result});
  return {};
}

Status ReplaceCaPlanner::CheckRequest(const Facts& facts, const Plan& plan) const {
  if (request_.stop_after == 0U || request_.stop_after > 3U) {
    return InvalidArgument("--stop-after", "1, 2 or 3", "there is no such step");
  }
  if (request_.clients_ready && !plan.has_begun() && !is_finishing_ &&
      facts.folder.AuthorityOf(kApiAuthority).next.empty()) {
    return InvalidArgument("--clients-ready", "only after a run without it",
                           "no replacement is in progress with this folder, so it has finished or "
                           "has yet to begin");
  }
  for (const ClusterFacts& each : facts.clusters) {
    if (!each.record.ok() && each.record.error().code == ErrorCode::kUnsupported) {
      return UnsupportedError(each.Qualify("upgrade the machines before you replace the CAs"));
    }
  }
  return {};
}

Status CheckConfirmed(const Machines& hosts, const std::vector<ClusterFacts>& clusters) {
  std::set<std::string> unused;
  for (const Machine& host : hosts) {
    unused.insert(host.PeerUrl());
  }
  std::vector<std::string> lists;
  bool is_confirmed = true;
  for (const ClusterFacts& each : clusters) {
    Machines missing = each.machines;
    for (const Machine& host : hosts) {
      const std::string url = (each.is_global() ? cluster::VotersOn({host})[0] : host).PeerUrl();
      if (std::erase_if(missing, [&](const Machine& own) { return own.PeerUrl() == url; }) > 0) {
        unused.erase(host.PeerUrl());
      }
    }
    is_confirmed = is_confirmed && missing.empty();
    lists.push_back(FormatMachines(each.machines));
  }
  if (is_confirmed && unused.empty()) {
    return {};
  }
  return InvalidArgument(
      "HOST", "exactly the machines of the cluster",
      fmt::format("the cluster lists {}; remove each machine that you do not trust, and name all "
                  "others",
                  fmt::join(lists, " and ")));
}

Status ReplaceCaPlanner::CheckReplaceable(const Facts& facts) const {
  for (const ClusterFacts& each : facts.clusters) {
    for (const Machine& machine : each.machines) {
      const Credentials& credentials = *each.credentials.at(machine.name);
      if (credentials.has_own_node_ca) {
        return UnsupportedError("node.cert of " + machine.name +
                                " is from your own CA, so replace that yourself");
      }
      if (credentials.has_external_tier && !request_.stop_after.has_value()) {
        return InvalidArgument(
            "--stop-after", "1, then 2, then 3",
            "regions share their CAs, so all of them must take each step together");
      }
    }
  }
  return {};
}

// Another administrator's unfinished replacement has given some machines keys from a CA that this
// folder lacks. Only a machine that the operator has confirmed is believed.
void ReplaceCaPlanner::PlanTrust(const Facts& facts, Plan& plan) const {
  if (std::ranges::all_of(facts.clusters, DoAllRespond)) {
    return;
  }
  for (const ClusterFacts& each : facts.clusters) {
    const std::set<std::string> trusted =
        facts.folder.AuthorityOf(NodeAuthorityOf(each.name)).trusted;
    for (const Machine& host : each.is_global() ? VotersOn(request_.hosts) : request_.hosts) {
      const auto machine = std::ranges::find(each.machines, host.PeerUrl(), &Machine::PeerUrl);
      if (machine == each.machines.end() || !each.credentials.contains(machine->name)) {
        continue;
      }
      const Result<Credentials>& credentials = each.credentials.at(machine->name);
      if (credentials.ok() && !std::ranges::includes(trusted, credentials->node.authorities)) {
        plan.AddOnce({each.name, TrustAuthorities{*machine}});
      }
    }
  }
}

// A machine that has left since the new CA first issued a key may have such a key. The nodes' CAs
// are then replaced once more.
bool ReplaceCaPlanner::PlanBeginning(const Facts& facts, Plan& plan) const {
  const std::vector<std::string> names = ListNodeAuthorities(facts);
  const auto has_next = [&](const auto& name) {
    return !facts.folder.AuthorityOf(name).next.empty();
  };
  const std::optional<CaProgress>& stored = facts.clusters.front().record->record.replacement;
  const std::string members = DescribeMembers(facts);
  const FolderAuthority node = facts.folder.AuthorityOf(cluster::kNodeAuthority);
  CaProgress progress{.api_authority = facts.folder.AuthorityOf(kApiAuthority).next,
                      .node_authority = node.next,
                      .members = {},
                      .owner = owner_};
  // The stored members belong to one CA. An older copy of the folder lacks that of a repetition.
  if (stored.has_value() && stored->api_authority == progress.api_authority &&
      (stored->node_authority == node.next ||
       (node.next.empty() && stored->node_authority == node.current))) {
    progress.members = stored->members;
  } else if (!progress.node_authority.empty() && !HasIssued(facts)) {
    progress.members = members;
  }
  const bool has_same_members =
      progress.members == members ||
      (Planted(Bug::kNewCaOutlastsDeparture) && !progress.members.empty());
  const bool replaces_nodes = std::ranges::any_of(names, has_next) || !has_same_members;
  for (const std::string& name : names) {
    if (replaces_nodes && !HasIssued(facts) && !has_next(name)) {
      plan.Add({{}, BeginAuthority{name}});
    }
  }
  if (!has_next(kApiAuthority)) {
    plan.Add({{}, BeginAuthority{kApiAuthority}});
  }
  PlanProgress(facts, progress, plan);
  return replaces_nodes;
}

bool ReplaceCaPlanner::PlanNodeStages(const Facts& facts, Plan& plan) const {
  const std::vector<std::string> names = ListNodeAuthorities(facts);
  const bool is_late = HasIssued(facts);
  const auto last = static_cast<CaStage>(request_.stop_after.value_or(3));
  for (const CaStage stage : {CaStage::kTrustsNew, CaStage::kHasNewKeys, CaStage::kRefusesOld}) {
    if (stage > last) {
      return true;
    }
    for (const std::string& name : stage == CaStage::kHasNewKeys ? names : decltype(names)()) {
      const FolderAuthority authority = facts.folder.AuthorityOf(name);
      if (!authority.has_issued && !(is_late && authority.next.empty())) {
        plan.Add({{}, SwitchOwnCertificate{name}});
      }
    }
    for (const ClusterFacts& each : facts.clusters) {
      for (const Machine& machine : each.machines) {
        if (StageOf(facts, each, machine, is_late) < stage) {
          plan.Add(Install(each, machine, stage));
        }
      }
    }
  }
  for (const std::string& name : names) {
    if (!is_late || !facts.folder.AuthorityOf(name).next.empty()) {
      plan.Add({{}, FinishAuthority{name}});
    }
  }
  return false;
}

void ReplaceCaPlanner::PlanApiStage(const Facts& facts, Plan& plan) {
  for (const ClusterFacts& each : facts.clusters) {
    for (const Machine& machine : each.machines) {
      if (!request_.clients_ready && each.credentials.at(machine.name)->has_old_api_certificate) {
        ending_ = Ending::kAwaitsClients;
        return;
      }
    }
  }
  for (const ClusterFacts& each : facts.clusters) {
    for (const Machine& machine : each.machines) {
      if (each.credentials.at(machine.name)->needs_api_keys) {
        plan.Add(Install(each, machine, CaStage::kHasNewApiKeys));
      }
    }
  }
  plan.Add({{}, FinishAuthority{kApiAuthority}});
}

Status ReplaceCaPlanner::AddSteps(const Facts& facts, BootTime /*now*/, Plan& plan) {
  is_finishing_ = is_finishing_ || plan.WasTaken({{}, FinishAuthority{kApiAuthority}}) ||
                  (request_.clients_ready && HasOnlyRecordLeft(facts));
  HF_RETURN_IF_ERROR(CheckRequest(facts, plan));
  PlanTrust(facts, plan);
  Wait wait{"all machines are healthy", {}, Wait::Expiry::kUnknown};
  if (!plan.has_begun()) {
    wait.expiry = Wait::Expiry::kTimeOut;
    wait.limit = request_.first_wait;
  }
  for (const ClusterFacts& each : facts.clusters) {
    wait.reason = WhyNotReady(each);
    plan.AddWait(each, wait);
  }
  if (plan.empty() && facts.has_regions() && !facts.region_list.ok()) {
    wait.reason = facts.region_list.error().message;
    plan.Add({{}, wait});
  }
  if (!plan.empty()) {
    return {};
  }
  ending_ = Ending::kFinished;
  if (is_finishing_) {
    PlanProgress(facts, std::nullopt, plan);
    return {};
  }
  HF_RETURN_IF_ERROR(CheckConfirmed(request_.hosts, facts.clusters));
  HF_RETURN_IF_ERROR(CheckReplaceable(facts));
  const bool replaces_nodes = PlanBeginning(facts, plan);
  PlanRestarts(facts, plan);
  if (replaces_nodes && PlanNodeStages(facts, plan)) {
    ending_ = Ending::kStopped;
    return {};
  }
  PlanApiStage(facts, plan);
  return {};
}

}  // namespace holdfast::admin

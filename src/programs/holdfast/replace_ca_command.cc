// The command `holdfast cluster replace-ca`. Each step looks at what the machines have, and changes
// one of them only while all are healthy. So it can be interrupted and repeated.
#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include <absl/strings/str_split.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "client/connect/service.h"
#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "programs/holdfast/cluster_changes.h"
#include "programs/holdfast/verbs.h"
#include "service/cluster/setup/ca_replacement.h"

namespace holdfast::cli {
namespace {

struct ReplaceCaOptions {
  AccessOptions access;
  std::vector<std::string> hosts;
  bool clients_ready = false;
  std::optional<std::uint64_t> stop_after;
};

// The text changes whenever a machine is added, removed or replaced, even if that is undone.
std::string DescribeMembers(const ClusterAccesses& accesses) {
  std::string text;
  for (const auto& access : accesses) {
    const cluster::View view = access->last_survey().view.value_or(cluster::View());
    std::set<std::uint64_t> ids;
    for (const cluster::Member& member : view.members) {
      ids.insert(member.id);
    }
    text += fmt::format("{} {:x}\n", view.machines_revision, fmt::join(ids, " "));
  }
  return text;
}

// One cluster's part in the replacement. All regions have the same CAs.
struct Participant {
  explicit Participant(const ClusterAccess& access)
      : folder(access.folder()),
        manifest(access.manifest()),
        node(folder, folder.authorities().node_authority()),
        api(folder, cluster::kApiAuthority) {}

  const cluster::AdminFolder& folder;
  const cluster::Manifest manifest;
  const cluster::CaReplacement node;
  const cluster::CaReplacement api;
};

// Every cluster finishes a step before any begins the next.
class ReplaceCa {
 public:
  // The machines of `accesses` have been confirmed.
  ReplaceCa(const Invocation& invocation, const ReplaceCaOptions& options,
            const ClusterAccesses& accesses)
      : invocation_(invocation), options_(options), members_(DescribeMembers(accesses)) {
    for (const auto& access : accesses) {
      clusters_.emplace_back(*access);
    }
  }

  // Returns what the operator must do before the command can go on, or an empty string.
  Result<std::string> Run() {
    const cluster::CaReplacement& api = clusters_.front().api;
    const cluster::Path record = clusters_.front().folder.root() / "ca/confirmed-machines";
    const bool has_begun = api.has_begun();
    if (options_.clients_ready && !has_begun) {
      return InvalidArgument(
          "--clients-ready", "only after a run without it",
          "no replacement is in progress, so it has finished or has yet to begin");
    }
    HF_RETURN_IF_ERROR(has_begun ? Status() : cluster::StoreFile(record, members_));
    HF_RETURN_IF_ERROR(has_begun ? Status() : BeginNodeAuthorities());
    HF_RETURN_IF_ERROR(api.Begin());
    HF_RETURN_IF_ERROR(cluster::StoreFileOnce(record, members_));
    // A machine that has left since the first run may have a certificate of the new CA.
    while (HasNodeAuthorityBegun() || cluster::ReadOrEmpty(record) != members_) {
      const bool is_new = !HasNodeAuthorityBegun();
      HF_RETURN_IF_ERROR(BeginNodeAuthorities());
      HF_RETURN_IF_ERROR(is_new ? cluster::StoreFile(record, members_) : Status());
      HF_RETURN_IF_ERROR(ReplaceNodeAuthorities());
      if (HasNodeAuthorityBegun()) {
        return std::string("bring all regions to this step, and repeat the command with the next");
      }
    }
    return ReplaceApiAuthority(record);
  }

 private:
  using Files = Result<cluster::CredentialTexts>;
  using Plan = std::function<Files(const Participant&, ClusterAccess&, const cluster::Machine&,
                                   const cluster::MachineCertificates&)>;

  bool HasNodeAuthorityBegun() const {
    return std::ranges::any_of(clusters_, [](const auto& each) { return each.node.has_begun(); });
  }

  Status BeginNodeAuthorities() const {
    for (const Participant& each : clusters_) {
      HF_RETURN_IF_ERROR(each.node.Begin());
    }
    return {};
  }

  // A region's machine gets its files for the global tier in the same steps, and so restarts no
  // more often.
  Files PlanNodeStep(std::uint64_t step, const Participant& own, ClusterAccess& access,
                     const cluster::Machine& machine,
                     const cluster::MachineCertificates& current) const {
    HF_ASSIGN_OR_RETURN(cluster::CredentialTexts files,
                        step == 2 ? own.node.PlanKeys(own.manifest, machine, current)
                                  : own.node.PlanTrust(machine, current, /*keeps_old=*/step == 1));
    if (own.manifest.voters.empty()) {
      return files;
    }
    HF_ASSIGN_OR_RETURN(cluster::CredentialTexts tier,
                        clusters_.front().node.PlanTierFiles(own.folder, machine, step));
    HF_ASSIGN_OR_RETURN(const auto settings, access.client().GetSettings(machine));
    const auto is_present = [&](const auto& file) {
      return std::ranges::any_of(settings.other_files,
                                 [&](const auto& other) { return other.second == file.second; });
    };
    if (!std::ranges::all_of(tier, is_present)) {
      files.merge(tier);
    }
    return files;
  }

  Status ReplaceNodeAuthorities() {
    constexpr std::array kTitles = {"step 1: the machines trust the new CA",
                                    "step 2: the machines get new keys",
                                    "step 3: the machines refuse the old CA"};
    const std::uint64_t last_step =
        std::clamp<std::uint64_t>(options_.stop_after.value_or(3), 1, 3);
    for (std::uint64_t step = 1; step <= last_step; ++step) {
      for (const Participant& each : clusters_) {
        HF_RETURN_IF_ERROR(step == 2 ? each.node.SwitchOwnCertificate(each.manifest) : Status());
      }
      HF_RETURN_IF_ERROR(
          RunStep(kTitles.at(step - 1), std::bind_front(&ReplaceCa::PlanNodeStep, this, step)));
    }
    for (const Participant& each : clusters_) {
      HF_RETURN_IF_ERROR(last_step == 3 && each.node.has_begun() ? each.node.Finish() : Status());
    }
    return {};
  }

  Result<std::string> ReplaceApiAuthority(const cluster::Path& record) {
    bool waits = false;
    const auto plan = [&](auto& own, auto& /*access*/, auto& machine, auto& current) -> Files {
      waits = waits || (!options_.clients_ready && own.api.HasOldApiCertificate(current.api));
      return waits ? cluster::CredentialTexts() : own.api.PlanKeys(own.manifest, machine, current);
    };
    HF_RETURN_IF_ERROR(RunStep("step 4: the API gets new keys, once the clients are ready", plan));
    if (waits) {
      return "other machines are locked out; give every client the new ca.pem from " +
             clusters_.front().folder.root().string() +
             ", and repeat the command with --clients-ready";
    }
    HF_RETURN_IF_ERROR(clusters_.front().api.Finish());
    HF_RETURN_IF_ERROR(cluster::RemoveFile(record));
    return std::string();
  }

  // Sends the next machine its files. Returns what to wait for, which is empty once all have them.
  Result<std::string> Advance(const Participant& own, ClusterAccess& access,
                              const Plan& plan) const {
    // The files are read before the survey, which then shows the restart that they have caused.
    std::map<std::string, cluster::MachineCertificates> current;
    for (const cluster::Machine& machine : own.manifest.machines) {
      const auto read = access.client().GetCertificates(machine);
      if (!read.ok()) {
        return read.error().message;
      }
      current[machine.name] = *read;
    }
    const cluster::Observation& seen = access.Survey();
    if (std::string why = WhyNotSettled(seen, own.manifest.machines); !why.empty()) {
      return why;
    }
    // A machine that is about to restart is still healthy, so no other one may begin.
    cluster::Machines machines = own.manifest.machines;
    const auto restarts = [&](const auto& each) { return seen.ReportOf(each.name)->needs_restart; };
    std::stable_partition(machines.begin(), machines.end(), restarts);
    for (const cluster::Machine& machine : machines) {
      const Files files = plan(own, access, machine, current[machine.name]);
      if (files.ok() && files->empty() && !restarts(machine)) {
        continue;
      }
      const Status sent =
          files.ok() ? access.client().ReplaceCredentials(machine, *files) : files.error();
      if (!sent.ok() && sent.error().code != ErrorCode::kUnavailable) {
        return sent.error().WithContext(machine.name);
      }
      return sent.ok() ? machine.name + " has yet to use its new files" : sent.error().message;
    }
    return std::string();
  }

  Status RunStep(const std::string& title, const Plan& plan) const {
    PrintNotice(invocation_.format, title, {{"step", title}});
    for (const Participant& own : clusters_) {
      // The administrator's own certificate changes between the steps.
      HF_ASSIGN_OR_RETURN(const auto access, ClusterAccess::Open({own.folder.path(), {}, {}}));
      Result<std::string> state = std::string();
      const Status done =
          WaitUntil(invocation_, options_.access.timeout.value_or(Seconds(600)), [&] {
            state = Advance(own, *access, plan);
            return state.ok() ? *state : "";
          });
      HF_RETURN_IF_ERROR(state);
      if (!done.ok()) {
        return UnknownOutcomeError(done.error().message + "; you can repeat the command");
      }
    }
    return {};
  }

  const Invocation& invocation_;
  const ReplaceCaOptions& options_;
  const std::string members_;
  std::vector<Participant> clusters_;  // The global cluster is the first, if there is one.
};

// A stolen machine can add itself to the cluster's list, so the operator names the hosts.
Status CheckConfirmed(const ReplaceCaOptions& options, const ClusterAccesses& accesses) {
  const std::vector<std::string> hosts =
      absl::StrSplit(fmt::format("{}", fmt::join(options.hosts, ",")), absl::ByAnyChar(", \t\r\n"),
                     absl::SkipEmpty());
  std::set<std::string> unused(hosts.begin(), hosts.end());
  std::string listed;
  bool is_confirmed = true;
  for (const auto& access : accesses) {
    cluster::Machines missing = access->machines();
    for (const std::string& host : hosts) {
      HF_ASSIGN_OR_RETURN(const cluster::Machines named, ParseMachinesOf(*access, host, "HOST"));
      if (std::erase_if(missing, [&](auto& each) { return each.PeerUrl() == named[0].PeerUrl(); }) >
          0) {
        unused.erase(host);
      }
    }
    is_confirmed = is_confirmed && missing.empty();
    listed += (listed.empty() ? "" : " and ") + FormatMachines(access->machines());
  }
  return is_confirmed && unused.empty()
             ? Status()
             : InvalidArgument(
                   "HOST", "exactly the machines of the cluster",
                   "the cluster lists " + listed +
                       "; remove each machine that you do not trust, and name all others");
}

Status CheckReplaceable(const ReplaceCaOptions& options, ClusterAccess& access) {
  for (const cluster::Machine& machine : access.machines()) {
    HF_ASSIGN_OR_RETURN(const auto settings, access.client().GetSettings(machine));
    HF_ASSIGN_OR_RETURN(const auto certificates, access.client().GetCertificates(machine));
    if (!cluster::IsIssuedByHoldfast(certificates.node)) {
      return UnsupportedError("node.cert of " + machine.name +
                              " is from your own CA, so replace that yourself");
    }
    HF_ASSIGN_OR_RETURN(const cluster::TextMap values, cluster::ParseSettings(settings.config));
    if (values.contains("global.etcd") && access.manifest().region.empty() &&
        !options.stop_after.has_value()) {
      return InvalidArgument(
          "--stop-after", "1, then 2, then 3",
          "regions share their CAs, so all of them must take each step together");
    }
  }
  return {};
}

Result<std::string> RunReplaceCa(const Invocation& invocation, const ReplaceCaOptions& options) {
  HF_ASSIGN_OR_RETURN(const ClusterAccesses accesses, ClusterAccess::OpenAll(options.access));
  for (const auto& access : accesses) {
    HF_RETURN_IF_ERROR(
        access->WaitFor(invocation, options.access.timeout.value_or(Seconds(60)),
                        [&](const auto& seen) { return WhyNotSettled(seen, access->machines()); }));
  }
  HF_RETURN_IF_ERROR(CheckConfirmed(options, accesses));
  for (const auto& access : accesses) {
    HF_RETURN_IF_ERROR(CheckReplaceable(options, *access));
  }
  return ReplaceCa(invocation, options, accesses).Run();
}

}  // namespace

void AddReplaceCaCommand(CommandLine& line) {
  auto options = std::make_shared<ReplaceCaOptions>();
  line.Local("cluster replace-ca", "",
             "Replace both CAs and all keys, which locks out every other machine. The machines "
             "restart one at a time, and holders keep their locks. The command then exits with 75 "
             "until you confirm that the clients have the new CA file.")
      .Texts("HOST", options->hosts,
             "All machines of the cluster, or of all regions and witnesses, as HOST[:PORT], to "
             "confirm them")
      .Path("--profile", options->access.profile,
            "The administrator's folder (the variable HOLDFAST_PROFILE)")
      .Flag("--clients-ready", options->clients_ready, "Every client trusts the new ca.pem")
      .Number("--stop-after", options->stop_after,
              "The last step for the nodes' CA, from 1 to 3; for regions with an external tier")
      .Time("--timeout", options->access.timeout, "How long to wait for each step (10m)")
      .Example("holdfast cluster replace-ca a.example,b.example,c.example")
      .Exits({kNotAcquired, kOutcomeUnknown})
      .Run([options](const Invocation& invocation) {
        const Result<std::string> next = RunReplaceCa(invocation, *options);
        if (!next.ok()) {
          PrintError(invocation.format, next.error());
          return static_cast<int>(ExitCodeOf(next.error()));
        }
        Print(invocation.format,
              {{"finished", next->empty()},
               {"next", next->empty()
                            ? "give the clients ca.pem again, so that they refuse the old CA"
                            : *next}});
        return static_cast<int>(next->empty() ? kDone : kNotAcquired);
      });
}

}  // namespace holdfast::cli

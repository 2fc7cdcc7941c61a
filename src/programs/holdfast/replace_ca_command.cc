// The command `holdfast cluster replace-ca`. Each step looks at what the machines have, and changes
// one of them only while all are healthy. So it can be interrupted and repeated.
#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "client/connect/service.h"
#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "programs/holdfast/cluster_access.h"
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
std::string DescribeMembers(const cluster::Observation& seen) {
  const cluster::View view = seen.view.value_or(cluster::View());
  std::set<std::uint64_t> ids;
  for (const cluster::Member& member : view.members) {
    ids.insert(member.id);
  }
  return fmt::format("{} {:x}\n", view.machines_revision, fmt::join(ids, " "));
}

class ReplaceCa {
 public:
  // The machines of `access` have been confirmed.
  ReplaceCa(const Invocation& invocation, const ReplaceCaOptions& options,
            const ClusterAccess& access)
      : invocation_(invocation),
        options_(options),
        folder_(access.folder()),
        manifest_(access.manifest()),
        members_(DescribeMembers(access.last_survey())) {}

  // Returns what the operator must do before the command can go on, or an empty string.
  Result<std::string> Run() {
    const cluster::Path record = folder_.path() / "ca/confirmed-machines";
    const bool has_begun = api_.has_begun();
    if (options_.clients_ready && !has_begun) {
      return InvalidArgument(
          "--clients-ready", "only after a run without it",
          "no replacement is in progress, so it has finished or has yet to begin");
    }
    HF_RETURN_IF_ERROR(has_begun ? Status() : cluster::StoreFile(record, members_));
    HF_RETURN_IF_ERROR(has_begun ? Status() : node_.Begin());
    HF_RETURN_IF_ERROR(api_.Begin());
    HF_RETURN_IF_ERROR(cluster::StoreFileOnce(record, members_));
    // A machine that has left since the first run may have a certificate of the new CA.
    while (node_.has_begun() || cluster::ReadOrEmpty(record) != members_) {
      const bool is_new = !node_.has_begun();
      HF_RETURN_IF_ERROR(node_.Begin());
      HF_RETURN_IF_ERROR(is_new ? cluster::StoreFile(record, members_) : Status());
      HF_RETURN_IF_ERROR(ReplaceNodeAuthority());
      if (node_.has_begun()) {
        return std::string("bring all regions to this step, and repeat the command with the next");
      }
    }
    return ReplaceApiAuthority(record);
  }

 private:
  using Plan = std::function<Result<cluster::CredentialTexts>(const cluster::Machine&,
                                                              const cluster::MachineCertificates&)>;

  Status ReplaceNodeAuthority() {
    using cluster::CaReplacement;
    const std::uint64_t last_step = options_.stop_after.value_or(3);
    HF_RETURN_IF_ERROR(
        RunStep("step 1: the machines trust the new CA", [&](auto& machine, auto& current) {
          return node_.PlanTrust(machine, current, /*keeps_old=*/true);
        }));
    if (last_step >= 2) {
      HF_RETURN_IF_ERROR(node_.SwitchOwnCertificate(manifest_));
      HF_RETURN_IF_ERROR(RunStep("step 2: the machines get new keys",
                                 std::bind_front(&CaReplacement::PlanKeys, &node_, manifest_)));
    }
    if (last_step < 3) {
      return {};
    }
    HF_RETURN_IF_ERROR(
        RunStep("step 3: the machines refuse the old CA", [&](auto& machine, auto& current) {
          return node_.PlanTrust(machine, current, /*keeps_old=*/false);
        }));
    return node_.Finish();
  }

  Result<std::string> ReplaceApiAuthority(const cluster::Path& record) {
    bool waits = false;
    const auto plan = [&](auto& machine, auto& current) -> Result<cluster::CredentialTexts> {
      waits = waits || (!options_.clients_ready && api_.HasOldApiCertificate(current.api));
      return waits ? cluster::CredentialTexts() : api_.PlanKeys(manifest_, machine, current);
    };
    HF_RETURN_IF_ERROR(RunStep("step 4: the API gets new keys, once the clients are ready", plan));
    if (waits) {
      return "other machines are locked out; give every client the new ca.pem from " +
             folder_.path().string() + ", and repeat the command with --clients-ready";
    }
    HF_RETURN_IF_ERROR(api_.Finish());
    HF_RETURN_IF_ERROR(cluster::RemoveFile(record));
    return std::string();
  }

  // Sends the next machine its files. Returns what to wait for, which is empty once all have them.
  Result<std::string> Advance(ClusterAccess& access, const Plan& plan) const {
    // The files are read before the survey, which then shows the restart that they have caused.
    std::map<std::string, cluster::MachineCertificates> current;
    for (const cluster::Machine& machine : manifest_.machines) {
      const auto read = access.client().GetCertificates(machine);
      if (!read.ok()) {
        return read.error().message;
      }
      current[machine.name] = *read;
    }
    const cluster::Observation& seen = access.Survey();
    if (std::string why = WhyNotSettled(seen, manifest_.machines); !why.empty()) {
      return why;
    }
    // A machine that is about to restart is still healthy, so no other one may begin.
    cluster::Machines machines = manifest_.machines;
    const auto restarts = [&](const auto& each) { return seen.ReportOf(each.name)->needs_restart; };
    std::stable_partition(machines.begin(), machines.end(), restarts);
    for (const cluster::Machine& machine : machines) {
      HF_ASSIGN_OR_RETURN(const cluster::CredentialTexts files,
                          plan(machine, current[machine.name]));
      if (files.empty() && !restarts(machine)) {
        continue;
      }
      const Status sent = access.client().ReplaceCredentials(machine, files);
      if (!sent.ok() && sent.error().code != ErrorCode::kUnavailable) {
        return sent.error().WithContext(machine.name);
      }
      return sent.ok() ? machine.name + " has yet to use its new files" : sent.error().message;
    }
    return std::string();
  }

  Status RunStep(const std::string& title, const Plan& plan) const {
    PrintNotice(invocation_.format, title, {{"step", title}});
    // The administrator's own certificate changes between the steps.
    HF_ASSIGN_OR_RETURN(const auto access, ClusterAccess::Open(options_.access));
    Result<std::string> state = std::string();
    const Status done = access->WaitFor(invocation_, options_.access.timeout.value_or(Seconds(600)),
                                        [&](const auto& /*seen*/) {
                                          state = Advance(*access, plan);
                                          return state.ok() ? *state : "";
                                        });
    HF_RETURN_IF_ERROR(state);
    return done.ok() ? done
                     : UnknownOutcomeError(done.error().message + "; you can repeat the command");
  }

  const Invocation& invocation_;
  const ReplaceCaOptions& options_;
  const cluster::AdminFolder& folder_;
  const cluster::Manifest manifest_;
  const std::string members_;
  const cluster::CaReplacement node_{folder_, cluster::kNodeAuthority};
  const cluster::CaReplacement api_{folder_, cluster::kApiAuthority};
};

// A stolen machine can add itself to the cluster's list, so the operator names the hosts.
Status CheckConfirmed(const ReplaceCaOptions& options, const cluster::Machines& listed) {
  const auto confirmed =
      cluster::ParseMachines(fmt::format("{}", fmt::join(options.hosts, ",")), "HOST");
  HF_RETURN_IF_ERROR(options.hosts.empty() || confirmed.ok() ? Status() : confirmed.error());
  if (confirmed.ok() &&
      std::ranges::is_permutation(*confirmed, listed, {}, &cluster::Machine::PeerUrl,
                                  &cluster::Machine::PeerUrl)) {
    return {};
  }
  return InvalidArgument("HOST", "exactly the machines of the cluster",
                         "the cluster lists " + FormatMachines(listed) +
                             "; remove each machine that you do not trust, and name all others");
}

Result<std::string> RunReplaceCa(const Invocation& invocation, const ReplaceCaOptions& options) {
  HF_ASSIGN_OR_RETURN(const auto access, ClusterAccess::Open(options.access));
  HF_RETURN_IF_ERROR(
      access->WaitFor(invocation, options.access.timeout.value_or(Seconds(60)),
                      [&](const auto& seen) { return WhyNotSettled(seen, access->machines()); }));
  HF_RETURN_IF_ERROR(CheckConfirmed(options, access->machines()));
  for (const cluster::Machine& machine : access->machines()) {
    const auto settings = access->client().GetSettings(machine);
    if (!settings.ok()) {
      return settings.error().code == ErrorCode::kUnsupported
                 ? UnsupportedError(machine.name + " must be upgraded first")
                 : settings.error();
    }
    HF_ASSIGN_OR_RETURN(const auto certificates, access->client().GetCertificates(machine));
    if (!cluster::IsIssuedByHoldfast(certificates.node)) {
      return UnsupportedError("node.cert of " + machine.name +
                              " is from your own CA, so replace that yourself");
    }
    HF_ASSIGN_OR_RETURN(const cluster::TextMap values, cluster::ParseSettings(settings->config));
    if (values.contains("global.etcd") && !options.stop_after.has_value()) {
      return InvalidArgument(
          "--stop-after", "1, then 2, then 3",
          "regions share their CAs, so all of them must take each step together");
    }
  }
  return ReplaceCa(invocation, options, *access).Run();
}

}  // namespace

void AddReplaceCaCommand(CommandLine& line) {
  auto options = std::make_shared<ReplaceCaOptions>();
  line.Local("cluster replace-ca", "",
             "Replace both CAs and all keys, which locks out every other machine. The machines "
             "restart one at a time, and holders keep their locks. The command then exits with 75 "
             "until you confirm that the clients have the new CA file.")
      .Texts("HOST", options->hosts, "All machines of the cluster, as HOST[:PORT], to confirm them")
      .Path("--profile", options->access.profile,
            "The administrator's folder (the variable HOLDFAST_PROFILE)")
      .Flag("--clients-ready", options->clients_ready, "Every client trusts the new ca.pem")
      .Number("--stop-after", options->stop_after,
              "The last step for the nodes' CA, from 1 to 3; for regions")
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

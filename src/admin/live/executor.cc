#include "admin/live/executor.h"

#include <algorithm>
#include <map>
#include <string>
#include <thread>

#include <absl/strings/str_join.h>
#include <fcntl.h>
#include <sys/file.h>

#include "admin/live/credentials.h"
#include "common/base/check.h"
#include "common/base/file_descriptor.h"
#include "common/base/status_macros.h"
#include "service/cluster/setup/init.h"

namespace holdfast::admin {
namespace {

using cluster::AdminFolder;
using cluster::ControlClient;
using cluster::Manifest;

Result<Effect> EffectOf(const Status& status) {
  HF_RETURN_IF_ERROR(status);
  return Effect();
}

Result<Effect> EffectOf(const Result<cluster::Notes>& notes) {
  HF_RETURN_IF_ERROR(notes);
  return Effect{.notes = *notes};
}

// Takes one step for one cluster.
class Executor {
 public:
  Executor(Connections& connections, const Facts& facts, const std::string& cluster)
      : connections_(connections), facts_(facts), name_(cluster) {}

  Result<Effect> operator()(const Wait& /*step*/) const {
    return InternalError("a wait is not a step to take");
  }

  Result<Effect> operator()(const StoreRecord& step) const {
    return SendThroughQuorum([&](ControlClient& client, const Machine& through) {
      return client.StoreRecord(through, step.record.holder(), EncodeRecord(step.record),
                                cluster().record->revision);
    });
  }

  Result<Effect> operator()(const GrantPermit& step) const {
    HF_ASSIGN_OR_RETURN(ControlClient * client, connections_.ReachSupervisors(name_));
    std::string token_memory;
    if (step.model.has_value()) {
      HF_ASSIGN_OR_RETURN(token_memory, CompareWithModel(*client, *facts_.Find(*step.model)));
    }
    return EffectOf(client->GrantPermit(step.machine, step.volumes, token_memory));
  }

  Result<Effect> operator()(const StoreMachines& step) const {
    const std::int64_t revision = cluster().view().machines_revision;
    return SendThroughQuorum([&](ControlClient& client, const Machine& through) {
      return client.StoreMachines(through, step.machines, revision, cluster().holder());
    });
  }

  Result<Effect> operator()(const RemoveMember& step) const {
    return SendThroughQuorum([&](ControlClient& client, const Machine& through) {
      return client.RemoveMember(through, step.id, cluster().holder());
    });
  }

  Result<Effect> operator()(const RenewCertificates& step) const {
    const cluster::Authorities authorities = folder().authorities();
    HF_ASSIGN_OR_RETURN(const Manifest manifest, folder().ReadManifest());
    HF_ASSIGN_OR_RETURN(ControlClient * client, connections_.ReachSupervisors(name_));
    HF_RETURN_IF_ERROR(authorities.WriteOwnCertificate(manifest, folder().control_path()));
    HF_ASSIGN_OR_RETURN(const auto current, client->GetCertificates(step.machine));
    HF_ASSIGN_OR_RETURN(auto renewed, authorities.Renew(manifest, step.machine, current));
    HF_RETURN_IF_ERROR(client->InstallCertificates(step.machine, renewed));
    if (!renewed.issuer.empty()) {
      HF_ASSIGN_OR_RETURN(renewed, client->GetCertificates(step.machine));
    }
    HF_RETURN_IF_ERROR(authorities.StoreRenewal(manifest, step.machine, renewed));
    return Effect{.keeps_api_certificate = renewed.api.empty()};
  }

  Result<Effect> operator()(const InstallCredentials& step) const {
    HF_ASSIGN_OR_RETURN(ControlClient * client, connections_.ReachSupervisors(name_));
    HF_ASSIGN_OR_RETURN(const auto files, PrepareCredentials(connections_, name_, step));
    const Status sent = client->ReplaceCredentials(step.machine, files, cluster().holder());
    return EffectOf(sent.ok() ? sent : sent.error().WithContext(step.machine.name));
  }

  Result<Effect> operator()(const ChangeIdentity& step) const {
    using client::Client;
    static const std::map<IdentityCall, decltype(&Client::AddIdentity)> kMethods = {
        {IdentityCall::kAdd, &Client::AddIdentity},
        {IdentityCall::kSet, &Client::SetIdentity},
        {IdentityCall::kRemove, &Client::RemoveIdentity},
        {IdentityCall::kImport, &Client::ImportIdentity},
        {IdentityCall::kAddToken, &Client::AddToken},
        {IdentityCall::kRevokeToken, &Client::RevokeToken}};
    HF_ASSIGN_OR_RETURN(Client * client, ReachApi());
    HF_ASSIGN_OR_RETURN(auto result, (client->*kMethods.at(step.call))(step.request));
    return Effect{.identity = std::move(result)};
  }

  Result<Effect> operator()(const RevokeTokens& step) const {
    HF_ASSIGN_OR_RETURN(client::Client * client, ReachApi());
    return EffectOf(client->RevokeTokens(step.hashes, "revoked in another cluster"));
  }

  Result<Effect> operator()(const RemoveFromTier& step) const {
    HF_ASSIGN_OR_RETURN(client::Client * client, ReachApi());
    HF_ASSIGN_OR_RETURN(
        auto result, client->SteerRegionsWithReason(
                         {.verb = client::SteerVerb::kRemove, .region = step.region}, step.reason));
    return Effect{.steered = std::move(result)};
  }

  Result<Effect> operator()(const UpdateFolder& step) const {
    if (folder().HasManifest()) {
      return EffectOf(folder().UpdateMachines(step.machines));
    }
    HF_ASSIGN_OR_RETURN(const Manifest manifest, PrepareRegion(folder(), step.machines));
    return EffectOf(folder().Learn(manifest, {}));
  }

  Result<Effect> operator()(const RecordFounding& /*step*/) const {
    return EffectOf(folder().RecordFounding(cluster().machines));
  }

  Result<Effect> operator()(const RetireRegion& /*step*/) const {
    return EffectOf(folder().HasManifest() ? folder().Retire() : Status());
  }

  Result<Effect> operator()(const WriteMachineFolders& step) const;

  Result<Effect> operator()(const WriteRegionFolders& step) const {
    for (const Machine& machine : step.machines) {
      HF_RETURN_IF_ERROR(folder().CheckFolderIsFor(machine, name_));
    }
    HF_ASSIGN_OR_RETURN(const Manifest manifest, PrepareRegion(folder(), step.machines));
    return EffectOf(folder().Initialize(manifest));
  }

  // The caller shows it.
  Result<Effect> operator()(const AskToInstall& /*step*/) const { return Effect(); }

  Result<Effect> operator()(const TrustAuthorities& step) const {
    HF_ASSIGN_OR_RETURN(ControlClient * client, connections_.ReachSupervisors(name_));
    HF_ASSIGN_OR_RETURN(const auto current, client->GetCertificates(step.machine));
    const FolderReplacement replacement(connections_, folder().authorities().node_authority());
    return EffectOf(replacement->Trust(current.node_ca));
  }

  Result<Effect> operator()(const BeginAuthority& step) const {
    return EffectOf(FolderReplacement(connections_, step.name)->Begin());
  }

  Result<Effect> operator()(const SwitchOwnCertificate& step) const {
    HF_ASSIGN_OR_RETURN(const Manifest manifest,
                        connections_.FolderOf(facts_.clusters.front().name).ReadManifest());
    return EffectOf(FolderReplacement(connections_, step.name)->SwitchOwnCertificate(manifest));
  }

  Result<Effect> operator()(const FinishAuthority& step) const {
    return EffectOf(FolderReplacement(connections_, step.name)->Finish());
  }

 private:
  AdminFolder folder() const { return connections_.FolderOf(name_); }
  const ClusterFacts& cluster() const {
    const ClusterFacts* found = facts_.Find(name_);
    HF_CHECK(found != nullptr, "the step is for a cluster that was observed");
    return *found;
  }

  Result<client::Client*> ReachApi() const { return connections_.ReachApi(cluster().endpoints); }

  template <typename Send>
  Result<Effect> SendThroughQuorum(const Send& send) const {
    HF_ASSIGN_OR_RETURN(ControlClient * client, connections_.ReachSupervisors(name_));
    return EffectOf(SendToAny(cluster().ListMachinesWithQuorum(),
                              [&](const Machine& through) { return send(*client, through); }));
  }

  // Returns the model's memory of tokens.
  Result<std::string> CompareWithModel(ControlClient& client, const ClusterFacts& model) const;

  Connections& connections_;
  const Facts& facts_;
  const std::string& name_;
};

// A new cluster's folders come from the manifest, which does not know what was taken away in the
// files of the running machines.
Result<std::string> Executor::CompareWithModel(ControlClient& client,
                                               const ClusterFacts& model) const {
  const auto contact = std::ranges::find_if(model.seen.contacts, [](const cluster::Contact& each) {
    return each.report.has_value() && each.report->membership.phase == cluster::Phase::kVoter;
  });
  HF_CHECK(contact != model.seen.contacts.end(), "the model runs");
  HF_ASSIGN_OR_RETURN(ControlClient * older, connections_.ReachSupervisors(model.name));
  HF_ASSIGN_OR_RETURN(const auto settings, older->GetSettings(contact->machine));
  for (const Machine& machine : cluster().machines) {
    HF_ASSIGN_OR_RETURN(const auto own, client.GetSettings(machine));
    HF_RETURN_IF_ERROR(cluster::CheckNoMoreRights({machine, own}, {contact->machine, settings}));
  }
  return older->GetTokenMemory(contact->machine);
}

// Each machine gets the settings of the machine `like` if that is not empty, or else its own if it
// runs, or else those on which its peers agree.
Result<Effect> Executor::operator()(const WriteMachineFolders& step) const {
  HF_ASSIGN_OR_RETURN(ControlClient * client, connections_.ReachSupervisors(name_));
  if (cluster().is_global()) {
    HF_ASSIGN_OR_RETURN(const cluster::Sites sites, folder().ReadSites());
    HF_RETURN_IF_ERROR(CheckNewWitnesses(folder(), sites, step.fresh));
  }
  Effect effect;
  std::vector<cluster::PeerSettings> peers;
  for (const cluster::Contact& contact : cluster().seen.contacts) {
    // A machine that has yet to join may have been started from an old folder.
    if (!contact.report.has_value() || contact.report->is_empty ||
        !IsListed(cluster().machines, contact.machine)) {
      continue;
    }
    if (const auto settings = client->GetSettings(contact.machine); settings.ok()) {
      peers.push_back({contact.machine, *settings});
    } else {
      effect.notes.push_back("edits that were made only on " + contact.machine.name +
                             " are not copied: " + settings.error().message);
    }
  }
  if (peers.empty()) {
    return UnavailableError("no machine has reported its settings; " +
                            absl::StrJoin(effect.notes, "; "));
  }
  HF_ASSIGN_OR_RETURN(Manifest manifest, folder().ReadManifest());
  manifest.machines = step.wanted;
  manifest.hashes_tokens = true;
  for (const Machine& machine : step.fresh) {
    std::vector<cluster::PeerSettings> chosen = peers;
    std::erase_if(chosen, [&](const cluster::PeerSettings& peer) {
      return peer.machine.name != (step.like.empty() ? machine.name : step.like);
    });
    if (chosen.empty() && !step.like.empty()) {
      return InvalidArgument("--like", "a running machine",
                             step.like + " has not reported its settings");
    }
    const std::vector<cluster::PeerSettings>& models = chosen.empty() ? peers : chosen;
    HF_ASSIGN_OR_RETURN(const cluster::Notes notes,
                        folder().WriteNewMachine(manifest, machine, models));
    effect.notes.append_range(notes);
  }
  return effect;
}

bool WritesFolders(const Step& step) {
  return step
      .Is<UpdateFolder, RecordFounding, RetireRegion, WriteMachineFolders, WriteRegionFolders>();
}

Result<Effect> TakeStep(Connections& connections, const Facts& facts, const Step& step) {
  // Even `holdfast cluster status` writes to the folder, so two commands may do that together.
  FileDescriptor lock;
  if (WritesFolders(step)) {
    lock = FileDescriptor(
        open(connections.FolderOf({}).root().c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    flock(lock.get(), LOCK_EX);
  }
  return std::visit(Executor(connections, facts, step.cluster), step.action);
}

}  // namespace

std::vector<std::optional<Result<Effect>>> TakeSteps(Connections& connections, const Facts& facts,
                                                     const std::vector<Step>& steps) {
  std::vector<std::optional<Result<Effect>>> results(steps.size());
  const auto take = [&](const std::vector<std::size_t>& indexes) {
    for (const std::size_t i : indexes) {
      if (!results[i].emplace(TakeStep(connections, facts, steps[i])).ok()) {
        return;
      }
    }
  };
  std::map<std::string, std::vector<std::size_t>> by_cluster;
  for (std::size_t i = 0; i < steps.size(); ++i) {
    // The folders of different clusters depend on each other.
    by_cluster[WritesFolders(steps[i]) ? "" : steps[i].cluster].push_back(i);
  }
  {
    std::vector<std::jthread> threads;
    threads.reserve(by_cluster.size());
    for (const auto& [cluster, indexes] : by_cluster) {
      threads.emplace_back(take, indexes);
    }
  }
  if (std::ranges::any_of(
          steps,
          &Step::Is<TrustAuthorities, BeginAuthority, SwitchOwnCertificate, FinishAuthority>)) {
    connections.Reset();
  }
  return results;
}

}  // namespace holdfast::admin

#include "programs/holdfast/cluster_folders.h"

#include <algorithm>
#include <vector>

#include <absl/strings/str_join.h>

#include "client/connect/service.h"
#include "common/base/errors.h"
#include "common/base/status_macros.h"

namespace holdfast::cli {
namespace {

// Below this feature level, a machine may go back to a release that cannot read hashed token files.
constexpr std::uint32_t kHashedTokensLevel = 7;

struct PeerSurvey {
  std::vector<cluster::PeerSettings> peers;
  cluster::Notes failures;
  bool has_old_release = false;
};

PeerSurvey RequestSettings(ClusterAccess& access) {
  PeerSurvey survey;
  for (const cluster::Contact& contact : access.last_survey().contacts) {
    if (!contact.report.has_value() || !IsListed(access.machines(), contact.machine)) {
      continue;
    }
    const auto settings = access.client().GetSettings(contact.machine);
    if (!settings.ok()) {
      const bool is_old = settings.error().code == ErrorCode::kUnsupported;
      survey.has_old_release = survey.has_old_release || is_old;
      survey.failures.push_back(
          "edits that were made only on " + contact.machine.name + " are not copied: " +
          (is_old ? "its release cannot report them" : settings.error().message));
      continue;
    }
    // A machine that has yet to join may have been started from an old folder.
    if (!contact.report->is_empty) {
      survey.peers.push_back({contact.machine, *settings});
    }
  }
  return survey;
}

bool CanHashTokens(ClusterAccess& access) {
  Connection connection;
  connection.endpoints.clear();
  for (const cluster::Machine& machine : access.machines()) {
    connection.endpoints.push_back(machine.Address(cluster::Port::kClients));
  }
  connection.ca = access.folder().path() / "ca.pem";
  connection.token_file = access.folder().path() / "token";
  connection.timeout = Seconds(5);
  const auto client = Connect(connection);
  if (!client.ok()) {
    return false;
  }
  const auto status = (*client)->GetStatus();
  return status.ok() && status->feature_level >= kHashedTokensLevel;
}

}  // namespace

Result<cluster::Notes> WriteNewFolders(ClusterAccess& access, const cluster::Machines& wanted,
                                       const cluster::Machines& fresh, const std::string& like) {
  PeerSurvey survey = RequestSettings(access);
  cluster::Notes notes = survey.failures;
  if (survey.peers.empty() && !survey.has_old_release) {
    return UnavailableError("no machine has reported its settings; " + absl::StrJoin(notes, "; "));
  }
  if (survey.peers.empty()) {
    HF_ASSIGN_OR_RETURN(survey.peers, access.folder().ReadSettings(access.machines()));
  }
  cluster::Manifest manifest = access.manifest();
  manifest.machines = wanted;
  manifest.hashes_tokens =
      !survey.has_old_release && (manifest.hashes_tokens || CanHashTokens(access));
  if (!manifest.hashes_tokens) {
    notes.emplace_back(
        "tokens are not hashed, because the cluster has not confirmed feature level 7");
  }
  for (const cluster::Machine& machine : fresh) {
    std::vector<cluster::PeerSettings> chosen = survey.peers;
    std::erase_if(chosen, [&](const cluster::PeerSettings& peer) {
      return peer.machine.name != (like.empty() ? machine.name : like);
    });
    if (chosen.empty() && !like.empty()) {
      return InvalidArgument("--like", "a running machine",
                             like + " has not reported its settings");
    }
    HF_ASSIGN_OR_RETURN(
        const cluster::Notes more,
        access.folder().WriteNewMachine(manifest, machine, chosen.empty() ? survey.peers : chosen));
    notes.insert(notes.end(), more.begin(), more.end());
  }
  return notes;
}

void PrintNotes(const Invocation& invocation, const cluster::Notes& notes) {
  for (const std::string& note : notes) {
    PrintNotice(invocation.format, note, {{"note", note}});
  }
}

}  // namespace holdfast::cli

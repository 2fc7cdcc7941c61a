#include "programs/holdfast/cluster_folders.h"

#include <algorithm>
#include <vector>

#include <absl/strings/str_join.h>

#include "common/base/errors.h"
#include "common/base/status_macros.h"

namespace holdfast::cli {
namespace {

struct PeerSurvey {
  std::vector<cluster::PeerSettings> peers;
  cluster::Notes failures;
};

PeerSurvey RequestSettings(ClusterAccess& access) {
  PeerSurvey survey;
  for (const cluster::Contact& contact : access.last_survey().contacts) {
    if (!contact.report.has_value() || !IsListed(access.machines(), contact.machine)) {
      continue;
    }
    const auto settings = access.client().GetSettings(contact.machine);
    if (!settings.ok()) {
      survey.failures.push_back("edits that were made only on " + contact.machine.name +
                                " are not copied: " + settings.error().message);
      continue;
    }
    // A machine that has yet to join may have been started from an old folder.
    if (!contact.report->is_empty) {
      survey.peers.push_back({contact.machine, *settings});
    }
  }
  return survey;
}

}  // namespace

Result<cluster::Notes> WriteNewFolders(ClusterAccess& access, const cluster::Machines& wanted,
                                       const cluster::Machines& fresh, const std::string& like) {
  const PeerSurvey survey = RequestSettings(access);
  cluster::Notes notes = survey.failures;
  if (survey.peers.empty()) {
    return UnavailableError("no machine has reported its settings; " + absl::StrJoin(notes, "; "));
  }
  cluster::Manifest manifest = access.manifest();
  manifest.machines = wanted;
  manifest.hashes_tokens = true;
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

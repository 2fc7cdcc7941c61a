#include "admin/live/observer.h"

#include <array>
#include <cerrno>
#include <csignal>
#include <future>
#include <utility>

#include <pwd.h>
#include <unistd.h>

#include "admin/live/credentials.h"
#include "common/base/clock.h"
#include "common/base/id.h"
#include "common/base/status_macros.h"
#include "service/cluster/setup/layout.h"

namespace holdfast::admin {
namespace {

constexpr Duration kSurveyTimeout = Seconds(2);

std::string ReadHostName() {
  std::array<char, 256> name{};
  return gethostname(name.data(), name.size() - 1) == 0 ? name.data() : "";
}

std::string ReadUserName() {
  std::array<char, 4096> buffer{};
  passwd entry{};
  passwd* found = nullptr;
  getpwuid_r(getuid(), &entry, buffer.data(), buffer.size(), &found);
  return found == nullptr ? std::to_string(getuid()) : entry.pw_name;
}

// Two hosts may have one name. A mistake only makes the owner fail, because it loses its claim.
bool IsOwnerGone(const Claim& claim) {
  return claim.host == ReadHostName() && claim.process > 0 &&
         kill(static_cast<pid_t>(claim.process), 0) != 0 && errno == ESRCH;
}

void RequestAllCredentials(Connections& connections, const Target& target, ClusterFacts& facts) {
  std::map<std::string, std::future<Result<Credentials>>> pending;
  for (const Machine& machine : target.machines) {
    if (!machine.name.empty()) {
      pending[machine.name] = std::async(std::launch::async, RequestCredentials,
                                         std::ref(connections), target.name, machine);
    }
  }
  for (auto& [name, credentials] : pending) {
    facts.credentials.emplace(name, credentials.get());
  }
}

void AskSupervisors(Connections& connections, const Target& target, const Needs& needs,
                    ClusterFacts& facts) {
  const Result<cluster::ControlClient*> client = connections.ReachSupervisors(target.name);
  if (!client.ok()) {
    cluster::Observation silence;
    for (const Machine& machine : target.machines) {
      silence.contacts.push_back({machine, std::nullopt, client.error().message});
    }
    facts.SetSurvey(std::move(silence), target);
    return;
  }
  // The files are read before the survey, which then shows the restart that they have caused.
  if (needs.credentials) {
    RequestAllCredentials(connections, target, facts);
  }
  facts.SetSurvey((*client)->Survey(target.machines, kSurveyTimeout, target.name), target);
  facts.ReadRecord(target, [&](const Machine& through) { return (*client)->GetRecord(through); });
  if (facts.record.ok()) {
    facts.record->is_owner_gone = facts.record->record.claim.transform(IsOwnerGone).value_or(false);
  }
}

Result<Identities> RequestIdentities(client::Client& client, const Needs& needs) {
  Identities identities;
  for (client::SearchPage<client::IdentityInfo> page; needs.identities;) {
    HF_ASSIGN_OR_RETURN(page, client.ListIdentities({}, true, page.next_page_token));
    for (const client::IdentityInfo& identity : page.rows) {
      identities.list[identity.caller.principal] = identity;
    }
    if (page.next_page_token.empty()) {
      break;
    }
  }
  // This comes second, so a token that is revoked in between is in one of the two lists.
  if (needs.revoked.has_value()) {
    Result<std::vector<std::string>> revoked = client.ListRevokedTokens(*needs.revoked);
    if (revoked.ok()) {
      identities.revoked = std::move(*revoked);
    } else if (revoked.error().code != ErrorCode::kUnsupported) {
      return revoked.error();
    }
  }
  return identities;
}

void AskApi(Connections& connections, const Needs& needs, ClusterFacts& facts) {
  const Duration timeout = needs.is_urgent ? Seconds(1) : Seconds(4);
  const Result<client::Client*> client = connections.ReachApi(facts.endpoints, timeout);
  if (!client.ok()) {
    facts.region = client.error();
    facts.identities = client.error();
    return;
  }
  facts.SetRegion((*client)->DescribeRegionsInDetail());
  if (!facts.DoesApiRespond()) {
    facts.identities = facts.region.error();
    return;
  }
  // A service that is alone has nothing to compare its identities with.
  if (!facts.name.empty() && (needs.identities || needs.revoked.has_value())) {
    facts.identities = RequestIdentities(**client, needs);
  }
}

ClusterFacts ObserveCluster(Connections& connections, const Target& target, const Needs& needs) {
  ClusterFacts facts(target);
  if (!target.machines.empty() && !needs.is_urgent) {
    AskSupervisors(connections, target, needs, facts);
  }
  if (facts.MayAskApi(needs)) {
    AskApi(connections, needs, facts);
  }
  return facts;
}

}  // namespace

Claim CreateClaim(const std::string& command) {
  constexpr std::size_t kCommandBytesMax = 500;
  return {
      .id = ToHex(RandomId()),
      .user = ReadUserName(),
      .host = ReadHostName(),
      .process = getpid(),
      .command = command.substr(0, kCommandBytesMax),
      .began = WallTime(std::chrono::floor<std::chrono::seconds>(WallNow().time_since_epoch()))};
}

Result<FolderFacts> ReadFolder(const Connections& connections) {
  FolderFacts facts;
  if (!connections.has_folder()) {
    return facts;
  }
  const cluster::AdminFolder root = connections.FolderOf({});
  facts.exists = true;
  facts.authorities = ReadAuthorities(connections);
  cluster::Layout layout;
  if (root.HasRegions()) {
    HF_ASSIGN_OR_RETURN(layout.sites, root.ReadSites());
  } else {
    HF_ASSIGN_OR_RETURN(layout.cluster, root.ReadManifest());
  }
  facts.sites = layout.sites;
  for (const cluster::Manifest& manifest : layout.ListManifests()) {
    facts.clusters[manifest.region] = manifest.machines;
    facts.days = manifest.days;
    if (cluster::Exists(root.ForRegion(manifest.region).founded_path())) {
      facts.have_run.insert(manifest.region);
    }
  }
  return facts;
}

Result<Facts> Observe(Connections& connections, const std::vector<Target>& targets,
                      const Needs& needs) {
  Facts facts;
  HF_ASSIGN_OR_RETURN(facts.folder, ReadFolder(connections));
  std::vector<std::future<ClusterFacts>> pending;
  pending.reserve(targets.size());
  for (const Target& target : targets) {
    pending.push_back(
        std::async(std::launch::async, ObserveCluster, std::ref(connections), target, needs));
  }
  for (std::future<ClusterFacts>& cluster : pending) {
    facts.clusters.push_back(cluster.get());
  }
  return facts;
}

}  // namespace holdfast::admin

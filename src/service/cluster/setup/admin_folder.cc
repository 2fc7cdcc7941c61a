#include "service/cluster/setup/admin_folder.h"

#include <algorithm>
#include <system_error>
#include <utility>

#include "common/auth/token_hash.h"
#include "common/base/clock.h"
#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "common/base/text_file.h"
#include "common/base/time_text.h"
#include "common/settings/settings_table.h"
#include "common/storage/posix_file_system.h"
#include "service/cluster/setup/folder_texts.h"

namespace holdfast::cluster {
namespace {

constexpr const char* kManifestName = "cluster.json";
constexpr const char* kWrittenName = "last-written.json";
constexpr const char* kRegionsName = "regions";

std::string TokenFileOf(const std::string& identity) {
  return Path(kCredentialsName) / (identity + kTokenSuffix);
}

Result<Manifest> ReadManifestFile(const Path& path) {
  const Result<std::string> text = ReadSmallFile(path);
  Result<Manifest> manifest = text.ok() ? ManifestFromJson(*text) : text.error();
  return manifest.ok() ? manifest : manifest.error().WithContext(path.string());
}

// Returns the files of a client's folder that depend on the machines.
TextMap ClientTexts(const Manifest& manifest, const Path& folder) {
  const std::string endpoints = JoinAddresses(manifest.machines, Port::kClients);
  TextMap texts = {{"endpoints", endpoints + "\n"},
                   {"env", EnvironmentText(endpoints, folder)},
                   {"prometheus.yml", PrometheusText(manifest)}};
  if (!manifest.voters.empty()) {
    texts["region"] = manifest.region + "\n";
    texts["global-endpoints"] = JoinAddresses(manifest.voters, Port::kClients) + "\n";
  }
  return texts;
}

Status CreateClientFiles(const Manifest& manifest, const Path& folder, bool is_reader) {
  for (const auto& [name, text] : ClientTexts(manifest, folder)) {
    const bool is_needed = name != "prometheus.yml" || is_reader;
    HF_RETURN_IF_ERROR(is_needed ? StoreFileOnce(folder / name, text) : Status());
  }
  return {};
}

Status UpdateClientFile(const Path& path, const std::string& base, const std::string& wanted,
                        Notes& notes) {
  if (base == wanted || !Exists(path)) {
    return {};
  }
  HF_ASSIGN_OR_RETURN(const std::string edited, ReadSmallFile(path));
  const std::string updated = UpdateLines(base, edited, wanted);
  if (updated == edited && edited != wanted) {
    notes.push_back(path.string() + " was edited and stays as it is, so check its addresses");
  }
  return StoreFile(path, updated);
}

Status UpdateMachineLists(const Path& config, const Manifest& manifest) {
  HF_ASSIGN_OR_RETURN(const std::string text, ReadSmallFile(config));
  HF_ASSIGN_OR_RETURN(TextMap values, ParseSettings(text));
  values["cluster.nodes"] = settings::QuoteToml(FormatMachines(manifest.machines));
  if (!manifest.voters.empty()) {
    values["global.etcd"] = settings::QuoteToml(JoinAddresses(manifest.voters, Port::kEtcdClients));
  }
  return StoreFile(config, RewriteSettings(text, values));
}

Path ParentOf(const Path& path) {
  const Path normal = (path / "..").lexically_normal();
  return normal == "." ? Path() : normal;
}

// Returns the name of the folder if it is in admin/regions, and otherwise an empty string.
std::string FindRegionOf(const Path& path) {
  std::error_code ignored;
  const Path whole = std::filesystem::weakly_canonical(path, ignored);
  const Path regions = whole.parent_path();
  return regions.filename() == kRegionsName && Exists(regions / kGlobalName / kManifestName)
             ? whole.filename()
             : "";
}

// The result is relative if the path is, because messages show it.
Path FindRootOf(const Path& path) {
  if (FindRegionOf(path).empty()) {
    return path;
  }
  std::error_code ignored;
  const Path root = std::filesystem::weakly_canonical(path, ignored).parent_path().parent_path();
  return path.is_absolute() ? root : std::filesystem::proximate(root, ignored);
}

}  // namespace

AdminFolder::AdminFolder(const Path& path) : AdminFolder(FindRootOf(path), FindRegionOf(path)) {}

AdminFolder::AdminFolder(const Path& root, const std::string& region)
    : root_(root), region_(region), path_(ProfileIn(root)), parent_(ParentOf(root)) {}

Path AdminFolder::HomeOf(const std::string& identity) const {
  return identity == kAdminName ? root_ : root_ / "clients" / identity;
}

Path AdminFolder::ProfileIn(const Path& home) const {
  return region_.empty() ? home : home / kRegionsName / region_;
}

Result<std::vector<AdminFolder>> AdminFolder::ListClusters() const {
  if (!HasRegions()) {
    return std::vector{*this};
  }
  HF_ASSIGN_OR_RETURN(const auto names, storage::PosixFileSystem().List(root_ / kRegionsName));
  std::vector<AdminFolder> clusters;
  for (const std::string& name : names) {
    if (ForRegion(name).HasManifest()) {
      clusters.insert(name == kGlobalName ? clusters.begin() : clusters.end(), ForRegion(name));
    }
  }
  return clusters;
}

Result<Sites> AdminFolder::ReadSites() const {
  HF_ASSIGN_OR_RETURN(const std::vector<AdminFolder> clusters, ListClusters());
  Sites sites;
  for (const AdminFolder& cluster : clusters) {
    Manifest& manifest = cluster.is_global() ? sites.global : sites.regions.emplace_back();
    HF_ASSIGN_OR_RETURN(manifest, ReadManifestFile(cluster.path_ / kManifestName));
    manifest.region = cluster.region_;
  }
  sites.Link();
  return sites;
}

tls::TlsFiles AdminFolder::control_files() const {
  const std::string authority = authorities().node_authority();
  const Path next = NextPath(authority);
  Path folder = control_path();
  for (const Path& newer : {invited_path(), next}) {
    folder = Exists(newer / "control.pem") ? newer : folder;
  }
  return {folder / "control.pem", folder / "control.key", root_ / "ca" / (authority + "-ca.pem")};
}

bool AdminFolder::HasRegions() const {
  return ForRegion(kGlobalName).HasManifest();
}

bool AdminFolder::HasManifest() const {
  return Exists(path_ / kManifestName);
}

Result<Manifest> AdminFolder::ReadManifest() const {
  if (region_.empty() && HasRegions() && !HasManifest()) {
    return InvalidArgument("--profile", (path_ / kRegionsName / "NAME").string(),
                           "this command needs the folder of one region, or of the global cluster");
  }
  if (!HasManifest()) {
    return InvalidArgument(
        "--profile", "the folder admin that `holdfast cluster init` has written",
        path_.string() + " is not an administrator's folder: it has no " + kManifestName);
  }
  if (region_.empty()) {
    return ReadManifestFile(path_ / kManifestName);
  }
  HF_ASSIGN_OR_RETURN(const Sites sites, ReadSites());
  return is_global() ? sites.global : *sites.FindRegion(region_);
}

Result<Manifest> AdminFolder::ReadWrittenManifest() const {
  if (Exists(path_ / kWrittenName)) {
    return ReadManifestFile(path_ / kWrittenName);
  }
  // Release 0.3.0 has not recorded it, but a removed identity has left its folder behind.
  HF_ASSIGN_OR_RETURN(Manifest manifest, ReadManifestFile(path_ / kManifestName));
  HF_ASSIGN_OR_RETURN(const std::vector<std::string> names, ListClients());
  HF_ASSIGN_OR_RETURN(TextMap files, ReadMachineFolder(FolderOf(manifest.machines.front())));
  manifest.issued_tokens = HashesOf(files[TokenFileOf(kAdminName)]);
  for (const std::string& name : names) {
    manifest.issued_tokens.merge(HashesOf(files[TokenFileOf(name)]));
    if (files[kConfigName].find(TokenFileOf(name)) != std::string::npos &&
        std::none_of(manifest.identities.begin(), manifest.identities.end(),
                     [&](const ClientIdentity& each) { return each.name == name; })) {
      manifest.identities.push_back({name, "user"});
    }
  }
  return manifest;
}

Result<std::vector<std::string>> AdminFolder::ListClients() const {
  return Exists(root_ / "clients") ? storage::PosixFileSystem().List(root_ / "clients")
                                   : std::vector<std::string>();
}

Result<std::vector<Path>> AdminFolder::ListHomes() const {
  HF_ASSIGN_OR_RETURN(const std::vector<std::string> names, ListClients());
  std::vector<Path> homes = {root_};
  for (const std::string& name : names) {
    homes.push_back(HomeOf(name));
  }
  return homes;
}

Result<Notes> AdminFolder::Initialize(Manifest manifest) const {
  std::error_code ignored;
  manifest.location = std::filesystem::absolute(root_, ignored);
  const bool was_written = HasManifest() || Exists(path_ / kWrittenName);
  HF_ASSIGN_OR_RETURN(const Manifest before, was_written ? ReadWrittenManifest() : manifest);
  std::map<std::string, FolderPlan> plans;
  for (const Machine& machine : manifest.machines) {
    const Result<FolderPlan> plan = PlanMachine(before, manifest, machine);
    if (!plan.ok()) {
      return plan.error().WithContext((FolderOf(machine) / kConfigName).string());
    }
    plans[machine.name] = *plan;
  }
  if (!HasManifest()) {
    HF_RETURN_IF_ERROR(authorities().CreateIfMissing(authorities().node_authority()));
    HF_RETURN_IF_ERROR(authorities().CreateIfMissing(kApiAuthority));
  }
  HF_RETURN_IF_ERROR(authorities().WriteOwnCertificate(manifest, control_path()));
  Notes notes;
  HF_RETURN_IF_ERROR(UpdateClients(before, manifest, notes));
  HF_RETURN_IF_ERROR(WriteClients(manifest));
  for (const Machine& machine : manifest.machines) {
    HF_RETURN_IF_ERROR(AddClientTokens(manifest, before.issued_tokens, plans[machine.name]));
    HF_RETURN_IF_ERROR(WriteMachine(manifest, machine, plans[machine.name], notes));
  }
  HF_RETURN_IF_ERROR(DeletePermits(before.machines));
  HF_RETURN_IF_ERROR(StoreManifests(manifest));
  return notes;
}

Status AdminFolder::WriteClients(Manifest& manifest) const {
  manifest.issued_tokens.clear();
  for (const ClientIdentity& identity : manifest.identities) {
    HF_ASSIGN_OR_RETURN(const std::string token, CreateClient(manifest, identity));
    manifest.issued_tokens.merge(HashesOf(token));
  }
  HF_ASSIGN_OR_RETURN(const std::vector<Path> homes, ListHomes());
  for (const Path& home : homes) {
    if (!region_.empty() && Exists(home / kProfileOwnerFile)) {
      HF_RETURN_IF_ERROR(WriteProfile(manifest, home));
    }
  }
  return {};
}

// The manifests are written last, so an interrupted run still counts as the first.
Status AdminFolder::StoreManifests(const Manifest& manifest) const {
  HF_RETURN_IF_ERROR(StoreFile(path_ / kManifestName, ManifestToJson(manifest)));
  return StoreFile(path_ / kWrittenName, ManifestToJson(manifest));
}

Status AdminFolder::Learn(Manifest manifest, const std::vector<PeerSettings>& machines) const {
  std::error_code ignored;
  manifest.location = std::filesystem::absolute(root_, ignored);
  HF_RETURN_IF_ERROR(WriteClients(manifest));
  for (const PeerSettings& own : machines) {
    HF_ASSIGN_OR_RETURN(const FolderPlan plan, InheritSettings(manifest, own.machine, {own}));
    HF_RETURN_IF_ERROR(StoreSettings(manifest, own.machine, plan));
  }
  return StoreManifests(manifest);
}

Result<Notes> AdminFolder::UpdateMachines(const Machines& machines) const {
  HF_ASSIGN_OR_RETURN(Manifest manifest, ReadManifest());
  HF_ASSIGN_OR_RETURN(const Manifest before, ReadWrittenManifest());
  Manifest written = before;
  written.machines = manifest.machines = machines;
  written.voters = manifest.voters;
  Notes notes;
  HF_RETURN_IF_ERROR(UpdateClients(before, written, notes));
  for (const Machine& machine : machines) {
    const Path config = FolderOf(machine) / kConfigName;
    if (const Status done = UpdateMachineLists(config, manifest); !done.ok() && Exists(config)) {
      notes.push_back(config.string() + " keeps the old list: " + done.error().message);
    }
  }
  HF_RETURN_IF_ERROR(StoreFile(path_ / kManifestName, ManifestToJson(manifest)));
  HF_RETURN_IF_ERROR(StoreFile(path_ / kWrittenName, ManifestToJson(written)));
  HF_ASSIGN_OR_RETURN(const Sites sites, is_global() ? ReadSites() : Sites());
  for (const Manifest& region : sites.regions) {
    HF_ASSIGN_OR_RETURN(const Notes more, ForRegion(region.region).UpdateMachines(region.machines));
    notes.insert(notes.end(), more.begin(), more.end());
  }
  return notes;
}

Status AdminFolder::CheckFolderIsFor(const Machine& machine, const std::string& region) const {
  const Path config = CopyFor(machine) / kConfigName;
  if (!Exists(config)) {
    return {};
  }
  HF_ASSIGN_OR_RETURN(const TextMap values, ParseSettings(ReadOrEmpty(config)));
  const bool is_its_own = !values.contains("global.etcd") ||
                          (values.contains("global.follow_voters") &&
                           FindText(values, "global.region") == settings::QuoteToml(region));
  return !region.empty() && is_its_own
             ? Status()
             : AlreadyExistsError(CopyFor(machine).string() +
                                  " was written for another region or another tier; move it away");
}

// The manifest moves last, so that an interrupted run can be repeated.
Status AdminFolder::TakeOverRoot() const {
  HF_RETURN_IF_ERROR(StoreFile(root_ / "region", region_ + "\n"));
  for (const Path name : {kWrittenName, "founded", kManifestName}) {
    if (Exists(root_ / name)) {
      HF_RETURN_IF_ERROR(StoreFile(path_ / name, ReadSmallFile(root_ / name)));
      HF_RETURN_IF_ERROR(RemoveFile(root_ / name));
    }
  }
  return {};
}

Status AdminFolder::Retire() const {
  HF_ASSIGN_OR_RETURN(const Sites sites, ReadSites());
  const auto heir = std::ranges::find_if(
      sites.regions, [this](const Manifest& other) { return other.region != region_; });
  if (LendsProfileToRoot() && heir != sites.regions.end()) {
    for (const char* name : {"endpoints", "env", "global-endpoints", "region"}) {
      HF_RETURN_IF_ERROR(StoreFile(root_ / name, ClientTexts(*heir, root_).at(name)));
    }
  }
  HF_ASSIGN_OR_RETURN(const std::vector<std::string> names, ListClients());
  for (const std::string& name : names) {
    HF_RETURN_IF_ERROR(RemoveAll(ProfileIn(HomeOf(name))));
  }
  HF_RETURN_IF_ERROR(RemoveAll(tier_key_path()));
  const Path removed = root_ / "removed" / region_;
  HF_RETURN_IF_ERROR(storage::PosixFileSystem().CreateDirectory(removed));
  const auto set_aside = [&removed](const Path& folder, const std::string& name) -> Status {
    if (!Exists(folder)) {
      return {};
    }
    HF_RETURN_IF_ERROR(RemoveAll(removed / name));
    return Move(folder, removed / name);
  };
  HF_ASSIGN_OR_RETURN(const Manifest manifest, ReadManifest());
  for (const Machine& machine : manifest.machines) {
    // A machine may run from its folder, as in a trial.
    if (!Exists(CopyFor(machine) / "data")) {
      HF_RETURN_IF_ERROR(set_aside(CopyFor(machine), machine.name));
    }
  }
  return set_aside(path_, kAdminName);
}

Result<FolderPlan> AdminFolder::PlanMachine(const Manifest& before, const Manifest& manifest,
                                            const Machine& machine) const {
  FolderPlan plan;
  HF_ASSIGN_OR_RETURN(plan.files, ReadMachineFolder(FolderOf(machine)));
  const Machine* earlier = FindMachine(before.machines, machine.name);
  const Machine& origin = earlier == nullptr ? machine : *earlier;
  if (!plan.files.contains(kConfigName)) {
    HF_ASSIGN_OR_RETURN(const std::vector<PeerSettings> peers, ReadSettings(before.machines));
    if (!peers.empty()) {
      HF_ASSIGN_OR_RETURN(plan, InheritSettings(before, origin, {peers[0]}));
      plan.notes.push_back("it has the settings of the folder " + peers[0].machine.name);
    }
  }
  const std::string base = MachineConfigText(before, origin);
  const std::string edited = FindText(plan.files, kConfigName).value_or(base);
  plan.files[kConfigName] = MachineConfigText(manifest, machine);
  HF_RETURN_IF_ERROR(plan.MergeEdits(base, edited));
  return plan;
}

Result<Notes> AdminFolder::WriteNewMachine(const Manifest& manifest, const Machine& machine,
                                           const std::vector<PeerSettings>& peers) const {
  HF_ASSIGN_OR_RETURN(const Manifest before, ReadWrittenManifest());
  HF_ASSIGN_OR_RETURN(const TextMap existing, ReadMachineFolder(FolderOf(machine)));
  FolderPlan inherited{{{kConfigName, MachineConfigText(manifest, machine)}}, {}};
  if (peers.empty()) {
    HF_RETURN_IF_ERROR(AddClientTokens(manifest, {}, inherited));
  } else {
    HF_ASSIGN_OR_RETURN(inherited, InheritSettings(manifest, machine, peers,
                                                   ReadOrEmpty(FolderOf(machine) / kConfigName)));
  }
  const auto plan = KeepFolderEdits(inherited, MachineConfigText(before, machine), existing);
  if (!plan.ok()) {
    return plan.error().WithContext(FolderOf(machine).string());
  }
  Notes notes;
  HF_RETURN_IF_ERROR(WriteMachine(manifest, machine, *plan, notes));
  return notes;
}

Result<std::vector<PeerSettings>> AdminFolder::ReadSettings(const Machines& machines) const {
  std::vector<PeerSettings> peers;
  for (const Machine& machine : machines) {
    if (const Path folder = FolderOf(machine); Exists(folder / kConfigName)) {
      HF_ASSIGN_OR_RETURN(const auto settings, ReadMachineSettings(folder / kConfigName));
      peers.push_back({machine, settings});
    }
  }
  return peers;
}

Status AdminFolder::StoreSettings(const Manifest& manifest, const Machine& machine,
                                  const FolderPlan& plan) const {
  const Path folder = FolderOf(machine);
  for (const auto& [name, text] : plan.files) {
    const bool hashes = name.ends_with(kTokenSuffix) &&
                        (manifest.hashes_tokens || text != ReadOrEmpty(folder / name));
    HF_RETURN_IF_ERROR(StoreFile(folder / name, hashes ? HashTokens(text) : text));
  }
  return {};
}

Status AdminFolder::WriteMachine(const Manifest& manifest, const Machine& machine,
                                 const FolderPlan& plan, Notes& notes) const {
  const Path folder = FolderOf(machine);
  HF_RETURN_IF_ERROR(StoreSettings(manifest, machine, plan));
  for (const std::string& note : plan.notes) {
    notes.push_back(folder.string() + ": " + note);
  }
  if (!manifest.voters.empty()) {
    HF_ASSIGN_OR_RETURN(CredentialTexts files,
                        authorities().PrepareTierCredentials(region_, tier_key_path()));
    HF_ASSIGN_OR_RETURN(files["global-ca.pem"],
                        authorities().ReadAuthorityCertificate(kGlobalAuthority));
    for (const auto& [name, text] : files) {
      HF_RETURN_IF_ERROR(StoreFile(folder / kCredentialsName / name, text));
    }
  }
  HF_RETURN_IF_ERROR(authorities().WriteNodeCertificate(manifest, machine));
  return authorities().WriteApiCertificate(manifest, machine);
}

// A new token is added to the old ones, which clients may still use.
Status AdminFolder::AddClientTokens(const Manifest& manifest, const TokenHashes& issued,
                                    FolderPlan& plan) const {
  for (const ClientIdentity& identity : manifest.identities) {
    if (IsInLog(identity.name)) {
      continue;
    }
    HF_ASSIGN_OR_RETURN(const std::string token, CreateClient(manifest, identity));
    const auto [list, is_new] = plan.files.try_emplace(TokenFileOf(identity.name));
    list->second = AddTokens(list->second, token, is_new ? TokenHashes() : issued);
  }
  return {};
}

Result<std::string> AdminFolder::CreateClient(const Manifest& manifest,
                                              const ClientIdentity& identity) const {
  const Path folder = HomeOf(identity.name);
  HF_RETURN_IF_ERROR(StoreFileOnce(folder / "token", auth::CreateToken() + "\n"));
  HF_RETURN_IF_ERROR(WriteProfile(manifest, folder, identity.role == "reader"));
  HF_ASSIGN_OR_RETURN(const std::string text, ReadSmallFile(folder / "token"));
  const std::vector<std::string> token = TokensOf(text);
  if (token.size() != 1 || token[0].size() < 16) {
    return CorruptError(
        (folder / "token").string() +
        " must hold one token of at least 16 characters; delete it to get a new one");
  }
  return token[0];
}

bool AdminFolder::LendsProfileToRoot() const {
  return !region_.empty() && !is_global() &&
         (!Exists(root_ / "region") ||
          LinesOf(ReadOrEmpty(root_ / "region")) == std::vector{region_});
}

Status AdminFolder::WriteProfile(const Manifest& manifest, const Path& home, bool is_reader) const {
  const Path folder = ProfileIn(home);
  HF_RETURN_IF_ERROR(StoreFileOnce(home / "ca.pem", ReadSmallFile(root_ / "ca/api-ca.pem")));
  for (const char* name : {"ca.pem", "token"}) {
    if (folder != home && Exists(home / name)) {
      HF_RETURN_IF_ERROR(StoreFile(folder / name, ReadSmallFile(home / name)));
    }
  }
  if (home == root_ && LendsProfileToRoot()) {
    HF_RETURN_IF_ERROR(CreateClientFiles(manifest, root_, /*is_reader=*/false));
  }
  return CreateClientFiles(manifest, folder, is_reader);
}

// The manifest does not list the identities in the log, but they have folders too.
Status AdminFolder::UpdateClients(const Manifest& before, const Manifest& manifest,
                                  Notes& notes) const {
  // Each pair has an identity, and the region whose folder has the profile.
  std::vector<std::pair<std::string, std::string>> profiles = {{kAdminName, region_}};
  HF_ASSIGN_OR_RETURN(const std::vector<std::string> names, ListClients());
  for (const std::string& name : names) {
    profiles.emplace_back(name, region_);
  }
  if (LendsProfileToRoot()) {
    profiles.emplace_back(kAdminName, "");
  }
  for (const auto& profile : profiles) {
    const ClientIdentity client{profile.first, {}};
    const auto texts = [&](const Manifest& from) {
      const AdminFolder then(from.location.empty() ? root_ : Path(from.location), profile.second);
      return ClientTexts(from, then.FolderOf(client));
    };
    TextMap base = texts(before);
    const Path folder = ForRegion(profile.second).FolderOf(client);
    for (const auto& [file, wanted] : texts(manifest)) {
      HF_RETURN_IF_ERROR(UpdateClientFile(folder / file, base[file], wanted, notes));
    }
  }
  return {};
}

Status AdminFolder::DeletePermits(const Machines& machines) const {
  for (const Machine& machine : machines) {
    HF_RETURN_IF_ERROR(RemoveFile(FolderOf(machine) / kPermitName));
  }
  return {};
}

Status AdminFolder::RecordFounding(const Machines& machines) const {
  Status deleted = DeletePermits(machines);
  const std::string text = "This cluster ran at " + FormatRfc3339Seconds(WallNow()) + ".\n";
  HF_RETURN_IF_ERROR(StoreFileOnce(founded_path(), text));
  return deleted;
}

}  // namespace holdfast::cluster

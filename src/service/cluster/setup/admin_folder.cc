#include "service/cluster/setup/admin_folder.h"

#include <algorithm>
#include <system_error>

#include "common/auth/token_hash.h"
#include "common/base/clock.h"
#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "common/base/text_file.h"
#include "common/settings/settings_table.h"
#include "common/storage/posix_file_system.h"
#include "service/cluster/setup/folder_texts.h"
#include "service/cluster/supervisor/permit.h"

namespace holdfast::cluster {
namespace {

constexpr const char* kManifestName = "cluster.json";
constexpr const char* kWrittenName = "last-written.json";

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
  return {{"endpoints", endpoints + "\n"},
          {"env", EnvironmentText(endpoints, folder)},
          {"prometheus.yml", PrometheusText(manifest)}};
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

Status UpdateMachineList(const Path& config, const Machines& machines) {
  HF_ASSIGN_OR_RETURN(const std::string text, ReadSmallFile(config));
  HF_ASSIGN_OR_RETURN(TextMap values, ParseSettings(text));
  values["cluster.nodes"] = settings::QuoteToml(FormatMachines(machines));
  return StoreFile(config, RewriteSettings(text, values));
}

Path ParentOf(const Path& path) {
  const Path normal = (path / "..").lexically_normal();
  return normal == "." ? Path() : normal;
}

}  // namespace

AdminFolder::AdminFolder(const Path& path) : path_(path), parent_(ParentOf(path)) {}

Path AdminFolder::FolderOf(const ClientIdentity& identity) const {
  return identity.name == kAdminName ? path_ : path_ / "clients" / identity.name;
}

tls::TlsFiles AdminFolder::control_files() const {
  const Path next = NextPath(kNodeAuthority);
  const Path folder = Exists(next / "control.pem") ? next : path_;
  return {folder / "control.pem", folder / "control.key", path_ / "ca/node-ca.pem"};
}

bool AdminFolder::HasManifest() const {
  return Exists(path_ / kManifestName);
}

Result<Manifest> AdminFolder::ReadManifest() const {
  if (!HasManifest()) {
    return InvalidArgument(
        "--profile", "the folder admin that `holdfast cluster init` has written",
        path_.string() + " is not an administrator's folder: it has no " + kManifestName);
  }
  return ReadManifestFile(path_ / kManifestName);
}

Result<Manifest> AdminFolder::ReadWrittenManifest() const {
  if (Exists(path_ / kWrittenName)) {
    return ReadManifestFile(path_ / kWrittenName);
  }
  // Release 0.3.0 has not recorded it, but a removed identity has left its folder behind.
  HF_ASSIGN_OR_RETURN(Manifest manifest, ReadManifest());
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
  return Exists(path_ / "clients") ? storage::PosixFileSystem().List(path_ / "clients")
                                   : std::vector<std::string>();
}

Result<Notes> AdminFolder::Initialize(Manifest manifest, bool wants_permit) const {
  std::error_code ignored;
  manifest.location = std::filesystem::absolute(path_, ignored);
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
    HF_RETURN_IF_ERROR(authorities().CreateIfMissing(kNodeAuthority));
    HF_RETURN_IF_ERROR(authorities().CreateIfMissing(kApiAuthority));
  }
  HF_RETURN_IF_ERROR(authorities().WriteOwnCertificate(manifest, path_));
  Notes notes;
  HF_RETURN_IF_ERROR(UpdateClients(before, manifest, notes));
  manifest.issued_tokens.clear();
  for (const ClientIdentity& identity : manifest.identities) {
    HF_ASSIGN_OR_RETURN(const std::string token, CreateClient(manifest, identity));
    manifest.issued_tokens.merge(HashesOf(token));
  }
  for (const Machine& machine : manifest.machines) {
    HF_RETURN_IF_ERROR(AddClientTokens(manifest, before.issued_tokens, plans[machine.name]));
    HF_RETURN_IF_ERROR(WriteMachine(manifest, machine, plans[machine.name], notes));
  }
  HF_RETURN_IF_ERROR(PlacePermit(before.machines, manifest.machines, wants_permit));
  // The manifests are written last, so an interrupted run still counts as the first.
  HF_RETURN_IF_ERROR(StoreFile(path_ / kManifestName, ManifestToJson(manifest)));
  HF_RETURN_IF_ERROR(StoreFile(path_ / kWrittenName, ManifestToJson(manifest)));
  return notes;
}

Result<Notes> AdminFolder::UpdateMachines(const Machines& machines) const {
  HF_ASSIGN_OR_RETURN(Manifest manifest, ReadManifest());
  HF_ASSIGN_OR_RETURN(const Manifest before, ReadWrittenManifest());
  Manifest written = before;
  written.machines = manifest.machines = machines;
  Notes notes;
  HF_RETURN_IF_ERROR(UpdateClients(before, written, notes));
  for (const Machine& machine : machines) {
    const Path config = FolderOf(machine) / kConfigName;
    if (const Status done = UpdateMachineList(config, machines); !done.ok() && Exists(config)) {
      notes.push_back(config.string() + " keeps the old list: " + done.error().message);
    }
  }
  HF_RETURN_IF_ERROR(StoreFile(path_ / kManifestName, ManifestToJson(manifest)));
  HF_RETURN_IF_ERROR(StoreFile(path_ / kWrittenName, ManifestToJson(written)));
  return notes;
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
  plan.files.erase(kPermitName);  // A machine that runs from this folder may be using it up.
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

Status AdminFolder::WriteMachine(const Manifest& manifest, const Machine& machine,
                                 const FolderPlan& plan, Notes& notes) const {
  const Path folder = FolderOf(machine);
  for (const auto& [name, text] : plan.files) {
    const bool hashes = manifest.hashes_tokens && name.ends_with(kTokenSuffix);
    HF_RETURN_IF_ERROR(StoreFile(folder / name, hashes ? HashTokens(text) : text));
  }
  for (const std::string& note : plan.notes) {
    notes.push_back(folder.string() + ": " + note);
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
  const Path folder = FolderOf(identity);
  HF_RETURN_IF_ERROR(StoreFileOnce(folder / "token", auth::CreateToken() + "\n"));
  HF_RETURN_IF_ERROR(StoreFileOnce(folder / "ca.pem", ReadSmallFile(path_ / "ca/api-ca.pem")));
  for (const auto& [name, text] : ClientTexts(manifest, folder)) {
    const bool is_needed = name != "prometheus.yml" || identity.role == "reader";
    HF_RETURN_IF_ERROR(is_needed ? StoreFileOnce(folder / name, text) : Status());
  }
  HF_ASSIGN_OR_RETURN(const std::string text, ReadSmallFile(folder / "token"));
  const std::vector<std::string> token = TokensOf(text);
  if (token.size() != 1 || token[0].size() < 16) {
    return CorruptError(
        (folder / "token").string() +
        " must hold one token of at least 16 characters; delete it to get a new one");
  }
  return token[0];
}

// The manifest does not list the identities in the log, but they have folders too.
Status AdminFolder::UpdateClients(const Manifest& before, const Manifest& manifest,
                                  Notes& notes) const {
  const auto texts = [this](const Manifest& from, const ClientIdentity& client) {
    return ClientTexts(
        from, AdminFolder(from.location.empty() ? path_ : Path(from.location)).FolderOf(client));
  };
  HF_ASSIGN_OR_RETURN(std::vector<std::string> names, ListClients());
  names.emplace_back(kAdminName);
  for (const std::string& name : names) {
    const ClientIdentity client{name, {}};
    const TextMap base = texts(before, client);
    for (const auto& [file, wanted] : texts(manifest, client)) {
      HF_RETURN_IF_ERROR(UpdateClientFile(FolderOf(client) / file, base.at(file), wanted, notes));
    }
  }
  return {};
}

Status AdminFolder::PlacePermit(const Machines& before, const Machines& machines,
                                bool wants_permit) const {
  if (!wants_permit || Exists(founded_path())) {
    return DeletePermits(before);
  }
  const Path permit = FolderOf(machines.front()) / kPermitName;
  if (!HasManifest()) {
    return WritePrivateFile(permit, CreatePermitText(WallNow()));
  }
  const Path earlier = FolderOf(before.front()) / kPermitName;
  return earlier != permit && Exists(earlier) ? Move(earlier, permit) : Status();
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

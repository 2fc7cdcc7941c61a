#include "service/cluster/setup/peer_settings.h"

#include <algorithm>

#include <absl/strings/str_join.h>
#include <absl/strings/str_replace.h>
#include <absl/strings/str_split.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "common/base/value_text.h"
#include "common/net/listen.h"
#include "service/cluster/setup/folder_texts.h"

namespace holdfast::cluster {
namespace {

// `value` is HOST:PORT in quotes. The port keeps its distance from the machine's port for clients.
std::string MoveAddress(const std::string& value, const Machine& from, const Machine& to) {
  const std::size_t colon = value.rfind(':');
  const auto port = ParseCount(value.substr(colon + 1, value.size() - colon - 2));
  if (colon == std::string::npos || !port.has_value()) {
    return value;
  }
  const std::string host = value.substr(1, colon - 1);
  const bool fits_all =
      host == "0.0.0.0" || host == "[::]" || (host != from.host && net::IsLoopback(host + ":1"));
  return fmt::format("\"{}:{}\"", fits_all ? host : to.host,
                     *port == 0 ? 0 : static_cast<int>(*port) - from.port + to.port);
}

// Copies the file at `path` into the plan if the peer has sent it, and returns its new path.
std::string TakeFile(const MachineSettings& peer, const std::string& path, FolderPlan& plan) {
  const Path whole = (Path(peer.folder) / path).lexically_normal();
  const bool has_tokens = peer.token_files.contains(whole);
  const auto text = FindText(has_tokens ? peer.token_files : peer.other_files, whole);
  if (!text.has_value()) {
    return path;
  }
  const bool is_in_place =
      whole.parent_path() == (Path(peer.folder) / kCredentialsName).lexically_normal();
  std::string name =
      Path(kCredentialsName) /
      (is_in_place ? whole.filename().string()
                   : absl::StrReplaceAll(Path(path).relative_path().string(), {{"/", "-"}}));
  name += has_tokens && !name.ends_with(kTokenSuffix) ? kTokenSuffix : "";
  plan.files[name] = *text;
  if (name != path) {
    plan.notes.push_back(fmt::format("its copy of {} is {}", path, name));
  }
  return name;
}

// `value` is one path or a list of them, each in quotes.
std::string TakeFiles(const MachineSettings& peer, const std::string& value, FolderPlan& plan) {
  std::vector<std::string> parts = absl::StrSplit(value, '"');
  for (std::size_t i = 1; i < parts.size(); i += 2) {
    parts[i] = TakeFile(peer, parts[i], plan);
  }
  return absl::StrJoin(parts, "\"");
}

Result<FolderPlan> InheritFrom(const Manifest& manifest, const Machine& machine,
                               const PeerSettings& peer, const TextMap& existing) {
  std::vector<std::pair<std::string, std::string>> replacements = {
      {"of the machine " + peer.machine.name + ".", "of the machine " + machine.name + "."}};
  for (const ServicePaths& paths : {kServicePaths, kVoterServicePaths}) {
    for (const auto& [own, service] : paths.ListReplacements()) {
      replacements.emplace_back(service, own);
    }
  }
  const std::string text = absl::StrReplaceAll(peer.settings.config, replacements);
  HF_ASSIGN_OR_RETURN(TextMap values, ParseSettings(text));
  HF_ASSIGN_OR_RETURN(const TextMap own, ParseSettings(MachineConfigText(manifest, machine)));
  FolderPlan plan;
  for (auto& [key, value] : values) {
    const std::optional<std::string> chosen = FindText(existing, key);
    if (key.ends_with("_file") || key.ends_with("ca") || key == "global.cert" ||
        key == "global.key") {
      const std::string copies = TakeFiles(peer.settings, value, plan);
      value = chosen == value ? value : copies;
    } else if (peer.machine != machine && (key.ends_with("listen") || key.ends_with("address"))) {
      value = chosen.has_value() && chosen != FindText(own, key)
                  ? *chosen
                  : MoveAddress(value, peer.machine, machine);
      if (value != FindText(own, key)) {
        plan.notes.push_back(fmt::format("its {} is {}", key, value));
      }
    }
  }
  for (const char* key :
       {"node.name", "node.zone", "node.cert", "node.key", "tls.cert", "tls.key"}) {
    if (peer.machine != machine && values.contains(key)) {
      values[key] = own.at(key);
    }
  }
  values["cluster.nodes"] = own.at("cluster.nodes");
  if (own.contains("global.etcd")) {
    values["global.etcd"] = own.at("global.etcd");
  }
  values.erase("etcd.confirm_entry");
  HF_ASSIGN_OR_RETURN(plan.files[kConfigName], RewriteSettings(text, values));
  return plan;
}

// Returns the settings and files in a form in which comments, order and hashing do not matter.
Result<TextMap> MeaningOf(const FolderPlan& plan) {
  HF_ASSIGN_OR_RETURN(TextMap meaning, ParseSettings(plan.files.at(kConfigName)));
  for (const auto& [name, text] : plan.files) {
    meaning[name] = name == kConfigName ? "" : absl::StrJoin(HashesOf(text), " ");
  }
  return meaning;
}

}  // namespace

Result<FolderPlan> InheritSettings(const Manifest& manifest, const Machine& machine,
                                   const std::vector<PeerSettings>& peers,
                                   const std::string& existing) {
  HF_CHECK(!peers.empty(), "there is a machine to inherit from");
  HF_ASSIGN_OR_RETURN(const TextMap chosen, ParseSettings(existing));
  HF_ASSIGN_OR_RETURN(FolderPlan plan, InheritFrom(manifest, machine, peers.front(), chosen));
  HF_ASSIGN_OR_RETURN(const TextMap first, MeaningOf(plan));
  for (const PeerSettings& peer : peers) {
    HF_ASSIGN_OR_RETURN(const FolderPlan other, InheritFrom(manifest, machine, peer, chosen));
    HF_ASSIGN_OR_RETURN(const TextMap meaning, MeaningOf(other));
    if (meaning != first) {
      return InvalidArgument(
          "--like", "the name of a machine",
          fmt::format("{} and {} differ in {}; make them agree, or choose one with --like",
                      peers.front().machine.name, peer.machine.name,
                      fmt::join(DifferingKeys(first, meaning), ", ")));
    }
  }
  return plan;
}

Status CheckNoMoreRights(const PeerSettings& fresh, const PeerSettings& peer) {
  HF_ASSIGN_OR_RETURN(const TextMap own, ParseSettings(fresh.settings.config));
  HF_ASSIGN_OR_RETURN(const TextMap other, ParseSettings(peer.settings.config));
  std::vector<std::string> differences = DifferingKeys(own, other);
  std::erase_if(differences, [&](const std::string& key) {
    return !key.starts_with("identity.") || key.ends_with(".token_file") ||
           !own.contains(key.substr(0, key.rfind('.')) + ".name");
  });
  TokenHashes known;
  for (const auto& [path, list] : peer.settings.token_files) {
    known.merge(HashesOf(list));
  }
  for (const auto& [path, list] : fresh.settings.token_files) {
    if (!AddTokens("", list, known).empty()) {
      differences.push_back(Path(path).filename());
    }
  }
  return differences.empty()
             ? Status()
             : AlreadyExistsError(fmt::format(
                   "{} differs from the running {} in {}; make its folder agree, install it again, "
                   "and repeat the command",
                   fresh.machine.name, peer.machine.name, fmt::join(differences, ", ")));
}

Result<FolderPlan> KeepFolderEdits(FolderPlan plan, const std::string& generated,
                                   const TextMap& existing) {
  const std::string edited = FindText(existing, kConfigName).value_or(generated);
  HF_ASSIGN_OR_RETURN(std::vector<std::string> refused, plan.MergeEdits(generated, edited));
  std::erase_if(refused, [](const std::string& key) {
    return !key.starts_with("identity.") && key != "tls.client_ca";
  });
  for (const auto& [name, text] : plan.files) {
    if (name != kConfigName && !name.ends_with(kTokenSuffix) &&
        text.find(FindText(existing, name).value_or("")) == std::string::npos) {
      refused.push_back(name);
    }
  }
  if (!refused.empty()) {
    return AlreadyExistsError(fmt::format(
        "it differs from the running machines in {}; make them agree, or move the folder away",
        fmt::join(refused, ", ")));
  }
  return plan;
}

}  // namespace holdfast::cluster

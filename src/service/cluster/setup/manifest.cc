#include "service/cluster/setup/manifest.h"

#include <algorithm>
#include <utility>

#include <fmt/core.h>
#include <nlohmann/json.hpp>

#include "common/base/errors.h"
#include "common/base/names.h"
#include "common/base/status_macros.h"
#include "common/net/listen.h"

namespace holdfast::cluster {
namespace {

constexpr int kFormat = 1;
constexpr const char* kNameLimit =
    "1 to 63 lower-case letters, digits, dots, hyphens or underscores";

// Such a name can be that of a file.
bool IsPlainName(std::string name) {
  std::replace(name.begin(), name.end(), '_', '-');
  return IsNodeName(name) && name[0] != '.' && name[0] != '-';
}

Status CheckIdentity(const ClientIdentity& identity) {
  if (!IsPlainName(identity.name) || identity.name == "anonymous") {
    return InvalidArgument("identity", kNameLimit,
                           names::Quoted(identity.name) + " cannot be the name of an identity");
  }
  const bool is_admin = identity.role == "admin";
  if (!is_admin &&
      (identity.name == kAdminName || (identity.role != "user" && identity.role != "reader"))) {
    return InvalidArgument("identity", "another name",
                           identity.name + " cannot have the role " + names::Quoted(identity.role));
  }
  for (const std::string& name : identity.namespaces) {
    if (const Status valid = names::ValidateNamespace(name); !valid.ok()) {
      return valid.error().WithContext("--app " + identity.name);
    }
  }
  return {};
}

}  // namespace

bool IsOnLoopback(const Machine& machine) {
  return net::IsLoopback(machine.Address(Port::kClients));
}

Status CheckMachines(const Machines& machines) {
  if (FindMachine(machines, kAdminName) != nullptr) {
    return InvalidArgument("--nodes", "another name, as in NAME=HOST",
                           "a machine cannot be named admin, which is the administrator's folder");
  }
  const auto local = std::find_if(machines.begin(), machines.end(), IsOnLoopback);
  if (local != machines.end() && !std::all_of(machines.begin(), machines.end(), IsOnLoopback)) {
    return InvalidArgument("--nodes", "loopback addresses for all machines or for none",
                           "the other machines cannot reach " + local->host);
  }
  return {};
}

Status CheckManifest(const Manifest& manifest) {
  if (manifest.days == 0 || manifest.days > kAuthorityDays) {
    return InvalidArgument("--days", fmt::format("1 to {}", kAuthorityDays),
                           fmt::format("a certificate cannot be valid for {} days", manifest.days));
  }
  for (const auto& [machine, zone] : manifest.zones) {
    if (!IsPlainName(zone)) {
      return InvalidArgument("--zone", kNameLimit, names::Quoted(zone) + " cannot name a zone");
    }
  }
  for (const std::string& alias : manifest.aliases) {
    if (!IsIpAddress(alias) && !IsHostName(alias.starts_with("*.") ? alias.substr(2) : alias)) {
      return InvalidArgument("--alias", "a DNS name or an IP address, without a port",
                             names::Quoted(alias) + " cannot be a name in a certificate");
    }
  }
  for (const ClientIdentity& identity : manifest.identities) {
    HF_RETURN_IF_ERROR(CheckIdentity(identity));
  }
  return CheckMachines(manifest.machines);
}

Manifest CreateLike(const Manifest& model, const std::string& region) {
  Manifest manifest;
  manifest.region = region;
  manifest.days = model.days;
  manifest.round_trip = model.round_trip;
  manifest.aliases = manifest.is_global() ? std::vector<std::string>() : model.aliases;
  manifest.identities = model.identities;
  return manifest;
}

void SetIdentity(Manifest& manifest, ClientIdentity identity) {
  for (ClientIdentity& existing : manifest.identities) {
    if (existing.name == identity.name) {
      existing = std::move(identity);
      return;
    }
  }
  manifest.identities.push_back(std::move(identity));
}

std::string ManifestToJson(const Manifest& manifest) {
  nlohmann::ordered_json json = {{"format", kFormat},
                                 {"nodes", FormatMachines(manifest.machines)},
                                 {"zones", manifest.zones},
                                 {"aliases", manifest.aliases},
                                 {"days", manifest.days},
                                 {"hashes_tokens", manifest.hashes_tokens},
                                 {"unattended", manifest.is_unattended},
                                 {"issued_tokens", manifest.issued_tokens},
                                 {"location", manifest.location}};
  if (!manifest.region.empty()) {
    json["region"] = manifest.region;
    json["round_trip_ms"] = ToMillis(manifest.round_trip);
    json["voters"] = FormatMachines(manifest.voters);
  }
  for (const ClientIdentity& identity : manifest.identities) {
    json["identities"].push_back(
        {{"name", identity.name}, {"role", identity.role}, {"namespaces", identity.namespaces}});
  }
  return json.dump(2, ' ', false, nlohmann::json::error_handler_t::replace) + "\n";
}

Result<Manifest> ManifestFromJson(const std::string& text) {
  Manifest manifest;
  std::string nodes;
  std::string voters;
  try {
    const nlohmann::json json = nlohmann::json::parse(text);
    if (json.at("format").get<int>() != kFormat) {
      return UnsupportedError("it was written by a later release of Holdfast");
    }
    json.at("nodes").get_to(nodes);
    json.at("zones").get_to(manifest.zones);
    json.at("aliases").get_to(manifest.aliases);
    json.at("days").get_to(manifest.days);
    manifest.hashes_tokens = json.value("hashes_tokens", false);
    manifest.is_unattended = json.value("unattended", false);
    manifest.issued_tokens = json.value("issued_tokens", std::set<std::string>());
    manifest.location = json.value("location", "");
    manifest.region = json.value("region", "");
    manifest.round_trip = Millis(json.value("round_trip_ms", 0));
    voters = json.value("voters", "");
    manifest.identities = {{kAdminName, "admin"}};
    for (const nlohmann::json& each : json.at("identities")) {
      SetIdentity(manifest, {each.at("name").get<std::string>(), each.at("role").get<std::string>(),
                             each.value("namespaces", std::vector<std::string>())});
    }
  } catch (const nlohmann::json::exception& error) {
    return CorruptError(error.what());
  }
  HF_ASSIGN_OR_RETURN(manifest.machines, ParseMachines(nodes, "nodes"));
  HF_ASSIGN_OR_RETURN(manifest.voters,
                      voters.empty() ? Machines() : ParseMachines(voters, "voters"));
  HF_RETURN_IF_ERROR(CheckManifest(manifest));
  return manifest;
}

}  // namespace holdfast::cluster

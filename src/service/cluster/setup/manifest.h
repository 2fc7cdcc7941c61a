// What the administrator has chosen for a cluster. `holdfast cluster` writes every folder from it.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "common/base/time.h"
#include "holdfast/result.h"
#include "service/cluster/machines.h"

namespace holdfast::cluster {

// The name of the administrator's identity and folder.
inline constexpr const char* kAdminName = "admin";

struct ClientIdentity {
  std::string name;
  std::string role;  // It is "admin", "user" or "reader".
  std::vector<std::string> namespaces = {};
};

struct Manifest {
  Machines machines;
  std::map<std::string, std::string> zones;  // A machine that is missing is a zone of its own.
  std::vector<std::string> aliases;          // More names under which clients reach the machines.
  std::vector<ClientIdentity> identities = {{kAdminName, "admin"}, {"prometheus", "reader"}};
  std::uint64_t days = 365;  // How long a new certificate is valid.
  // These two are false for the folders of release 0.3.0.
  bool hashes_tokens = true;  // Without it, a token file is hashed only when it is new or changes.
  bool is_unattended = true;  // It turns on backups and the limits of the audit log.
  // The hashes of the clients' tokens that the machines' folders have been given.
  std::set<std::string> issued_tokens;
  std::string location;  // The absolute path that the administrator's folder had then.

  // The rest is set only if the cluster is a region, or the global cluster of regions.
  std::string region;     // It is kGlobalName for the latter.
  Duration round_trip{};  // The longest one between two sites.
  Machines voters;        // A region's view of the global cluster, with its own machines first.

  bool is_global() const { return region == kGlobalName; }
};

// The CAs are valid for this long, and so no certificate is valid for longer.
inline constexpr std::uint64_t kAuthorityDays = 3650;

// An error of these two names the flag of `holdfast cluster init` that sets the value.
Status CheckMachines(const Machines& machines);
Status CheckManifest(const Manifest& manifest);

// Returns the manifest of a new cluster, without machines, that has the identities of `model`.
Manifest CreateLike(const Manifest& model, const std::string& region);

// Adds the identity, or replaces the one with its name.
void SetIdentity(Manifest& manifest, ClientIdentity identity);

std::string ManifestToJson(const Manifest& manifest);
Result<Manifest> ManifestFromJson(const std::string& text);

// Whether the host is written as a loopback address, which only a trial on one machine uses.
bool IsOnLoopback(const Machine& machine);

}  // namespace holdfast::cluster

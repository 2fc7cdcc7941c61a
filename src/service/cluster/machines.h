// The machines of a cluster that runs its own etcd, and the ports that each of them uses.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "holdfast/result.h"

namespace holdfast::cluster {

// Every node's certificate has this name, and etcd accepts no other client or peer.
inline constexpr const char* kNodeCertificateName = "holdfast-node";
// Supervisors also accept this name.
inline constexpr const char* kAdminCertificateName = "holdfast-admin";

// These keys in etcd have the list of machines. The first is stored as plain text, so the
// duplicate takes the place of a checksum.
inline constexpr const char* kMachinesKey = "holdfast-cluster/machines";
inline constexpr const char* kDuplicateKey = "holdfast-cluster/machines-duplicate";
// These keys in etcd have the StoredRecord of the administrators.
inline constexpr const char* kRecordKey = "holdfast-cluster/change";
inline constexpr const char* kHolderKey = "holdfast-cluster/change-holder";

// The name of the cluster whose etcd is the global tier, and of its folder in a machine's folder.
inline constexpr const char* kGlobalName = "global";

inline constexpr int kDefaultPort = 7420;
inline constexpr std::size_t kMachinesMax = 9;

// Each value is the distance from the machine's port for clients.
enum class Port {
  kClients = 0,
  kHttp = 2,
  kNodes = 10,
  kSupervisor = 11,
  kEtcdClients = 12,
  kEtcdPeers = 13,
};

struct Machine {
  std::string name;
  std::string host;  // An IPv6 address is in brackets.
  int port = kDefaultPort;

  // Returns HOST:PORT, with the machine's own host unless another is given.
  std::string Address(Port which, std::string_view other_host = {}) const;
  std::string PeerUrl() const { return "https://" + Address(Port::kEtcdPeers); }
  // Returns the host as certificates and resolvers spell it, without brackets.
  std::string BareHost() const;

  bool operator==(const Machine&) const = default;
};
using Machines = std::vector<Machine>;

// Parses "[NAME=]HOST[:PORT],...". A machine without a name is named after its host. An error names
// `field`.
Result<Machines> ParseMachines(std::string_view text, const std::string& field);
// Returns text that ParseMachines turns into the same list.
std::string FormatMachines(const Machines& machines);
// Returns the address of each machine, separated by commas.
std::string JoinAddresses(const Machines& machines, Port which);

// Whether the list has this machine, with the same name and the same address.
bool IsListed(const Machines& machines, const Machine& machine);
// Appends each of `machines` that `list` does not have yet.
void AddMissing(const Machines& machines, Machines& list);
// Returns null if no machine has this name.
const Machine* FindMachine(const Machines& machines, std::string_view name);

// Node names become keys in etcd and names of folders.
bool IsNodeName(std::string_view name);
bool IsIpAddress(const std::string& bare_host);
bool IsHostName(std::string_view host);

}  // namespace holdfast::cluster

#include "service/cluster/machines.h"

#include <algorithm>
#include <cstdlib>
#include <optional>

#include <absl/strings/ascii.h>
#include <absl/strings/str_split.h>
#include <arpa/inet.h>
#include <fmt/format.h>

#include "common/base/value_text.h"

namespace holdfast::cluster {
namespace {

constexpr int kPortSpan = static_cast<int>(Port::kEtcdPeers);
constexpr std::uint64_t kPortMax = 65535 - kPortSpan;

bool IsNameCharacter(char c) {
  return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-' || c == '.';
}

std::string DefaultName(const Machine& machine) {
  std::string name = machine.BareHost();
  std::replace(name.begin(), name.end(), ':', '-');
  std::replace(name.begin(), name.end(), '_', '-');
  name.insert(0, name.starts_with('-') ? "0" : "");
  return machine.port == kDefaultPort ? name : fmt::format("{}-{}", name, machine.port);
}

// Returns what is wrong with the entry, or an empty string.
std::string ParseMachine(const std::string& entry, Machine& machine) {
  const std::size_t equals = entry.find('=');
  std::string host = equals == std::string::npos ? entry : entry.substr(equals + 1);
  if (host.find('/') != std::string::npos) {
    return "must be a host without a scheme or a path";
  }
  if (host.find(':') != std::string::npos && IsIpAddress(host)) {
    host = "[" + host + "]";
  }
  if (const std::size_t colon = host.rfind(':');
      colon != std::string::npos && !host.ends_with(']')) {
    const std::optional<std::uint64_t> port = ParseCount(host.substr(colon + 1));
    if (!port.has_value() || *port == 0 || *port > kPortMax) {
      return fmt::format("must have a port from 1 to {}", kPortMax);
    }
    machine.port = static_cast<int>(*port);
    host.resize(colon);
  }
  machine.host = host.ends_with('.') ? host.substr(0, host.size() - 1) : host;
  const std::string bare = machine.BareHost();
  const bool is_ipv6 = bare.find(':') != std::string::npos;
  if (is_ipv6 != (bare != machine.host) || !(IsIpAddress(bare) || IsHostName(bare))) {
    return "has neither a host name nor an IP address";
  }
  if (bare == "0.0.0.0" || bare == "::") {
    return "is not an address at which others can reach one machine";
  }
  machine.name = equals == std::string::npos ? DefaultName(machine) : entry.substr(0, equals);
  if (!IsNodeName(machine.name) || machine.name.starts_with('.')) {
    return "needs a name of 1 to 63 letters, digits, dots or hyphens, as in NAME=HOST";
  }
  return {};
}

std::string FindConflict(const Machines& earlier, const Machine& machine) {
  for (const Machine& other : earlier) {
    if (other.name == machine.name) {
      return "repeats the name " + machine.name;
    }
    if (other.host == machine.host && std::abs(other.port - machine.port) <= kPortSpan) {
      return fmt::format("shares ports with {}; each machine uses its port and the next {}",
                         other.name, kPortSpan);
    }
  }
  return {};
}

}  // namespace

std::string Machine::Address(Port which, std::string_view other_host) const {
  return fmt::format("{}:{}", other_host.empty() ? host : other_host,
                     port + static_cast<int>(which));
}

std::string Machine::BareHost() const {
  return host.starts_with('[') && host.ends_with(']') ? host.substr(1, host.size() - 2) : host;
}

Result<Machines> ParseMachines(std::string_view text, const std::string& field) {
  const std::string limit = fmt::format("1 to {} of [NAME=]HOST[:PORT]", kMachinesMax);
  const std::vector<std::string> entries = absl::StrSplit(
      absl::AsciiStrToLower(std::string(text)), absl::ByAnyChar(", \t\r\n"), absl::SkipEmpty());
  if (entries.empty() || entries.size() > kMachinesMax) {
    return InvalidArgument(field, limit,
                           fmt::format("{} lists {} machines", field, entries.size()));
  }
  Machines machines;
  for (const std::string& entry : entries) {
    Machine machine;
    std::string problem = ParseMachine(entry, machine);
    problem = problem.empty() ? FindConflict(machines, machine) : problem;
    if (!problem.empty()) {
      return InvalidArgument(field, limit, fmt::format("\"{}\" in {} {}", entry, field, problem));
    }
    machines.push_back(std::move(machine));
  }
  return machines;
}

std::string FormatMachines(const Machines& machines) {
  std::string text;
  for (const Machine& machine : machines) {
    text += text.empty() ? "" : ",";
    text += machine.name == DefaultName(machine) ? "" : machine.name + "=";
    text += machine.port == kDefaultPort ? machine.host : machine.Address(Port::kClients);
  }
  return text;
}

std::string JoinAddresses(const Machines& machines, Port which) {
  std::string text;
  for (const Machine& machine : machines) {
    text += (text.empty() ? "" : ",") + machine.Address(which);
  }
  return text;
}

bool IsListed(const Machines& machines, const Machine& machine) {
  return std::find(machines.begin(), machines.end(), machine) != machines.end();
}

void AddMissing(const Machines& machines, Machines& list) {
  for (const Machine& machine : machines) {
    if (!IsListed(list, machine)) {
      list.push_back(machine);
    }
  }
}

const Machine* FindMachine(const Machines& machines, std::string_view name) {
  const auto found = std::find_if(machines.begin(), machines.end(),
                                  [name](const Machine& machine) { return machine.name == name; });
  return found == machines.end() ? nullptr : &*found;
}

bool IsNodeName(std::string_view name) {
  return !name.empty() && name.size() <= 63 &&
         std::all_of(name.begin(), name.end(), IsNameCharacter);
}

bool IsIpAddress(const std::string& bare_host) {
  in6_addr parsed{};
  return inet_pton(AF_INET, bare_host.c_str(), &parsed) == 1 ||
         inet_pton(AF_INET6, bare_host.c_str(), &parsed) == 1;
}

bool IsHostName(std::string_view host) {
  // Digits and dots alone are a mistyped IP address.
  return host.size() <= 253 && !host.ends_with('.') &&
         host.find_first_not_of("0123456789.") != std::string_view::npos &&
         !host.starts_with('.') && !host.starts_with('-') &&
         host.find("..") == std::string_view::npos &&
         std::all_of(host.begin(), host.end(),
                     [](char c) { return IsNameCharacter(c) || c == '_'; });
}

}  // namespace holdfast::cluster

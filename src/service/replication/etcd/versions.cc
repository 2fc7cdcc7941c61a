#include "service/replication/etcd/versions.h"

#include <array>
#include <cstdint>
#include <cstdio>
#include <optional>

#include <fmt/core.h>

namespace holdfast::etcd {
namespace {

constexpr const char* kUse = "use 3.5.37, 3.6.18, 3.7.5 or later";

// A bug with kNever endangers no lock, so it raises no alarm. `./dev release` lists it.
enum class When : std::uint8_t { kAlways, kWithAuthentication, kSingleMember, kNever };

// A known bug of the versions from 3.MINOR.FIRST up to, but not including, the patch FIXED. The
// numbers are those of etcd's issues, and the facts are from its change logs.
struct Fault {
  int minor;
  int first;
  int fixed;
  bool refused;
  When when;
  const char* what;
};

constexpr std::array kFaults = {
    Fault{5, 0, 3, true, When::kAlways,
          "a member that is killed can lose committed entries (etcd issue 13766)"},
    Fault{5, 0, 6, true, When::kAlways,
          "members can report different revisions after a crash during defragmentation (etcd issue "
          "14685)"},
    Fault{4, 20, 22, true, When::kWithAuthentication,
          "members can diverge when authentication is enabled, because a starting member does not "
          "load the authentication state"},
    Fault{4, 0, 21, false, When::kSingleMember,
          "a single member that crashes can lose acknowledged writes (etcd issue 14370)"},
    Fault{4, 0, 32, false, When::kAlways,
          "revisions can decrease after a compaction and a restart (etcd issue 17780)"},
    Fault{5, 0, 14, false, When::kAlways,
          "revisions can decrease after a compaction and a restart (etcd issue 17780)"},
    Fault{4, 0, 38, false, When::kAlways,
          "a member can be corrupted if it defragments while it receives a snapshot"},
    Fault{5, 0, 23, false, When::kAlways,
          "a member can be corrupted if it defragments while it receives a snapshot"},
    Fault{6, 0, 5, false, When::kAlways,
          "a member can be corrupted if it defragments while it receives a snapshot"},
    Fault{4, 0, 42, false, When::kAlways,
          "reads can be stale after a process pause (etcd issue 20418)"},
    Fault{5, 0, 28, false, When::kAlways,
          "reads can be stale after a process pause (etcd issue 20418)"},
    Fault{6, 0, 9, false, When::kAlways,
          "reads can be stale after a process pause (etcd issue 20418)"},
    Fault{5, 16, 19, false, When::kAlways,
          "a compaction does not pause between its batches, and so stalls writes (etcd issue "
          "19406)"},
    Fault{4, 42, 46, false, When::kWithAuthentication,
          "only a user with the root role can read a member's status"},
    Fault{5, 28, 32, false, When::kWithAuthentication,
          "only a user with the root role can read a member's status"},
    Fault{6, 0, 12, false, When::kWithAuthentication,
          "only a user with the root role can read a member's status"},
    Fault{5, 0, 33, false, When::kWithAuthentication, "a user can watch keys without permission"},
    Fault{6, 0, 14, false, When::kWithAuthentication, "a user can watch keys without permission"},
    Fault{7, 0, 1, false, When::kWithAuthentication, "a user can watch keys without permission"},
    Fault{5, 0, 37, false, When::kWithAuthentication,
          "a user who may access one key can access all keys after it"},
    Fault{6, 0, 18, false, When::kWithAuthentication,
          "a user who may access one key can access all keys after it"},
    Fault{7, 0, 5, false, When::kWithAuthentication,
          "a user who may access one key can access all keys after it"},
    Fault{5, 0, 33, false, When::kNever,
          "TLS handshakes never time out, so whoever reaches etcd's ports can exhaust a member"},
    Fault{5, 0, 35, false, When::kNever,
          "a member that loses power just after it received a snapshot may have to be replaced"},
    Fault{5, 0, 36, false, When::kNever,
          "--force-new-cluster ruins a member whose WAL lost entries, but `recover` uses a copy"},
    Fault{5, 0, 36, false, When::kNever,
          "a leader that removed itself can serve stale reads, but appends compare revisions"},
};

struct Version {
  int major = 0;
  int minor = 0;
  int patch = 0;
};

std::optional<Version> Parse(const std::string& text) {
  Version version;
  return std::sscanf(text.c_str(), "%d.%d.%d", &version.major, &version.minor, &version.patch) >= 2
             ? std::optional(version)
             : std::nullopt;
}

// Returns the descriptions as one text, which is empty if there are none.
std::string FaultsOf(const std::string& text, const Usage& usage, bool refused) {
  const std::optional<Version> version = Parse(text);
  std::string faults;
  for (const Fault& fault : kFaults) {
    const bool applies = fault.when == When::kAlways ||
                         (fault.when == When::kWithAuthentication && usage.authentication) ||
                         (fault.when == When::kSingleMember && usage.single_member);
    if (version.has_value() && version->major == 3 && version->minor == fault.minor &&
        version->patch >= fault.first && version->patch < fault.fixed && applies &&
        fault.refused == refused) {
      faults += (faults.empty() ? "" : "; ") + std::string(fault.what);
    }
  }
  return faults;
}

}  // namespace

std::string WhyRefused(const std::string& version, const Usage& usage) {
  const std::optional<Version> parsed = Parse(version);
  if (parsed.has_value() && (parsed->major < 3 || (parsed->major == 3 && parsed->minor < 4))) {
    return fmt::format("etcd {} is too old; {}", version, kUse);
  }
  const std::string faults = FaultsOf(version, usage, true);
  return faults.empty() ? "" : fmt::format("etcd {} is not safe: {}; {}", version, faults, kUse);
}

std::string AdviceOn(const std::string& version, const Usage& usage) {
  const std::string faults = FaultsOf(version, usage, false);
  return faults.empty() ? "" : fmt::format("etcd {} has known bugs: {}; {}", version, faults, kUse);
}

}  // namespace holdfast::etcd

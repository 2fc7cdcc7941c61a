// The identities that one server knows: those of its configuration file, and its copy of those in
// the log. If both have a name, the log's identity replaces the file's with all its tokens. The
// directory does no I/O, and is thread-safe.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "common/auth/identity.h"
#include "holdfast/result.h"

namespace holdfast::auth {

// An identity in the log, after a change.
struct LoggedIdentity {
  KnownIdentity identity;
  bool removed = false;
  Id128 imported_from{};  // The digest of the file's identity that it has replaced, if any.
};

// What has become of the [[identity]] tables of the configuration.
struct FileIdentities {
  std::vector<KnownIdentity> in_use;  // They are sorted by name.
  std::set<std::string> replaced;     // The names that the log has too.
  // Those of them whose table is not the one that was imported, so somebody expects an effect.
  std::vector<std::string> ignored;
  std::vector<std::string> with_revoked_token;  // See TokenMemory.
  Id128 digest{};  // It is the same on servers whose files give the same rights.
  // The revision at which the log last replaced a table, and so changed the digest.
  std::uint64_t replaced_at = 0;
};

class Directory {
 public:
  using Found = Result<std::shared_ptr<const Caller>>;

  // These fail with kUnauthenticated, or with kUnavailable if the log may know better. A name that
  // no identity has is a user of all namespaces if `admits_unknown` is set, or if there is no
  // identity at all.
  Found FindByToken(const TokenHash& token) const;
  Found FindByName(const std::string& name, bool admits_unknown) const;
  // Fails with kUnavailable while the caller's rights may be out of date.
  Status CheckCurrent(const Caller& caller) const {
    return caller.depends_on_log && log_state_ != LogState::kCurrent ? NotCurrentError() : Status();
  }
  // Whether the log has this name, if only as a removed identity.
  bool IsInLog(const std::string& name) const;

  void SetFileIdentities(std::vector<KnownIdentity> identities,
                         std::vector<std::string> with_revoked_token = {});
  std::shared_ptr<const FileIdentities> file_identities() const;

  // Says that there is a log, which has not been read yet. `replaced` has the names of the file
  // that the log is known to have. Call it before any lookup.
  void AwaitLog(std::set<std::string> replaced);
  // Only one thread at a time may call these two.
  void ApplyLog(std::vector<LoggedIdentity> changes, std::uint64_t revision);
  void SetFollowsLog(bool follows);

  // The number of changes in the log that lookups reflect.
  std::uint64_t revision() const { return revision_; }
  // This rises when a caller may have lost its token or its rights. Whatever was authenticated
  // earlier and is still open must then be authenticated again. It rises before revision() does.
  std::uint64_t revocations() const { return revocations_; }
  // The listener runs after either number has risen, on the thread that made the change.
  void Subscribe(std::function<void()> listener);

 private:
  enum class LogState : std::uint8_t { kCurrent, kStarting, kCutOff };
  // The bytes of a SHA-256 are evenly distributed already. The time of a lookup can reveal only
  // something about a hash, from which no token follows.
  struct FirstBytes {
    std::size_t operator()(const TokenHash& token) const noexcept;
  };
  using ByToken = std::unordered_map<TokenHash, std::shared_ptr<const Caller>, FirstBytes>;
  struct LogEntry {
    std::shared_ptr<const Caller> caller;  // It is null after a removal.
    std::vector<TokenHash> tokens;
    Id128 imported_from{};
  };

  static Error NotCurrentError();
  Error Refuse(std::string why) const;
  // These need the mutex. They return whether a caller may have lost something.
  bool Store(LoggedIdentity change);
  bool IndexFiles();
  void Notify(std::unique_lock<std::mutex>& lock) const;

  mutable std::mutex mutex_;
  std::map<std::string, KnownIdentity> tables_;
  std::vector<std::string> with_revoked_token_;
  std::set<std::string> replaced_before_start_;
  std::uint64_t replaced_at_ = 0;
  std::shared_ptr<const FileIdentities> files_ = std::make_shared<const FileIdentities>();
  std::map<std::string, std::shared_ptr<const Caller>> file_names_;
  ByToken file_tokens_;
  std::unordered_map<std::string, LogEntry> log_names_;
  ByToken log_tokens_;
  mutable bool has_admitted_unknown_ = false;
  std::vector<std::function<void()>> listeners_;
  std::atomic<LogState> log_state_{LogState::kCurrent};
  std::atomic<std::uint64_t> revision_{0};
  std::atomic<std::uint64_t> revocations_{0};
};

}  // namespace holdfast::auth

#include "common/auth/directory.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "common/base/check.h"
#include "common/base/errors.h"

namespace holdfast::auth {

std::size_t Directory::FirstBytes::operator()(const TokenHash& token) const noexcept {
  std::size_t first = 0;
  std::memcpy(&first, token.data(), sizeof first);
  return first;
}

Error Directory::NotCurrentError() {
  return UnavailableError(
      "this node is starting, is cut off or has no leader, so it accepts only the identities in "
      "its configuration file; nothing was done");
}

Error Directory::Refuse(std::string why) const {
  return log_state_ == LogState::kCurrent ? UnauthenticatedError(std::move(why))
                                          : NotCurrentError();
}

// A node that is cut off still finds the identities that it knows, so their connections stay open
// during a failover. CheckCurrent refuses their requests.
Directory::Found Directory::FindByToken(const TokenHash& token) const {
  const std::lock_guard lock(mutex_);
  if (const auto found = file_tokens_.find(token); found != file_tokens_.end()) {
    return found->second;
  }
  const auto found = log_tokens_.find(token);
  if (found == log_tokens_.end() || log_state_ == LogState::kStarting) {
    return Refuse("unknown token");
  }
  return found->second;
}

Directory::Found Directory::FindByName(const std::string& name, bool admits_unknown) const {
  const std::lock_guard lock(mutex_);
  if (const auto found = file_names_.find(name); found != file_names_.end()) {
    return found->second;
  }
  if (log_state_ == LogState::kStarting) {
    return NotCurrentError();
  }
  if (const auto found = log_names_.find(name); found != log_names_.end()) {
    return found->second.caller != nullptr ? Found(found->second.caller)
                                           : Refuse("the identity " + name + " was removed");
  }
  if (!admits_unknown && !(file_names_.empty() && log_names_.empty())) {
    return Refuse("there is no identity " + name +
                  ": add it, or set tls.require_identity = false to admit every certificate");
  }
  has_admitted_unknown_ = true;
  return std::make_shared<const Caller>(
      Caller{.principal = name, .namespaces = {}, .allow = {}, .depends_on_log = true});
}

bool Directory::IsInLog(const std::string& name) const {
  const std::lock_guard lock(mutex_);
  return log_names_.contains(name);
}

void Directory::SetFileIdentities(std::vector<KnownIdentity> identities,
                                  std::vector<std::string> with_revoked_token) {
  std::unique_lock lock(mutex_);
  tables_.clear();
  for (KnownIdentity& identity : identities) {
    std::string name = identity.caller.principal;
    tables_.emplace(std::move(name), std::move(identity));
  }
  with_revoked_token_ = std::move(with_revoked_token);
  if (IndexFiles()) {
    ++revocations_;
    Notify(lock);
  }
}

std::shared_ptr<const FileIdentities> Directory::file_identities() const {
  const std::lock_guard lock(mutex_);
  return files_;
}

bool Directory::IndexFiles() {
  const ByToken before = std::exchange(file_tokens_, {});
  file_names_.clear();
  FileIdentities files;
  std::string digests;
  for (const auto& [name, identity] : tables_) {
    const auto logged = log_names_.find(name);
    if (logged != log_names_.end() && logged->second.imported_from != identity.Digest()) {
      files.ignored.push_back(name);
    }
    if (logged != log_names_.end() || replaced_before_start_.contains(name)) {
      files.replaced.insert(name);
      continue;
    }
    const auto caller = std::make_shared<const Caller>(identity.caller);
    file_names_.emplace(name, caller);
    for (const TokenHash& token : identity.tokens) {
      file_tokens_.emplace(token, caller);
    }
    files.in_use.push_back(identity);
    digests += ToHex(identity.Digest());
  }
  files.with_revoked_token = with_revoked_token_;
  files.digest = Hash128(digests);
  files.replaced_at = replaced_at_;
  files_ = std::make_shared<const FileIdentities>(std::move(files));
  return std::ranges::any_of(before, [this](const auto& old) {
    const auto now = file_tokens_.find(old.first);
    return now == file_tokens_.end() || !now->second->IsEquivalentTo(*old.second);
  });
}

void Directory::AwaitLog(std::set<std::string> replaced) {
  const std::lock_guard lock(mutex_);
  log_state_ = LogState::kStarting;
  replaced_before_start_ = std::move(replaced);
  IndexFiles();
}

void Directory::ApplyLog(std::vector<LoggedIdentity> changes, std::uint64_t revision) {
  HF_CHECK(revision > revision_, "the identities of a log never go back");
  std::unique_lock lock(mutex_);
  bool revokes = false;
  bool replaces_table = false;
  for (LoggedIdentity& change : changes) {
    if (const std::string& name = change.identity.caller.principal; tables_.contains(name)) {
      replaces_table = true;
      replaced_at_ = log_names_.contains(name) ? replaced_at_ : revision;
    }
    revokes |= Store(std::move(change));
  }
  if (replaces_table) {
    IndexFiles();
  }
  if (revokes || replaces_table) {
    ++revocations_;
  }
  revision_ = revision;
  Notify(lock);
}

bool Directory::Store(LoggedIdentity change) {
  KnownIdentity& identity = change.identity;
  identity.caller.depends_on_log = true;
  LogEntry& entry = log_names_[identity.caller.principal];
  // A new name limits the client certificates that have used it so far.
  bool revokes = entry.caller == nullptr
                     ? has_admitted_unknown_
                     : change.removed || !entry.caller->IsEquivalentTo(identity.caller);
  for (const TokenHash& token : entry.tokens) {
    revokes |= std::ranges::count(identity.tokens, token) == 0;
    log_tokens_.erase(token);
  }
  entry = {change.removed ? nullptr : std::make_shared<const Caller>(std::move(identity.caller)),
           std::move(identity.tokens), change.imported_from};
  for (const TokenHash& token : entry.tokens) {
    HF_CHECK(entry.caller != nullptr, "a removed identity has no token");
    log_tokens_[token] = entry.caller;
  }
  return revokes;
}

void Directory::SetFollowsLog(bool follows) {
  if (log_state_ != LogState::kStarting) {
    // While the log has no identities, an outage changes nothing about authentication.
    log_state_ = follows || revision_ == 0 ? LogState::kCurrent : LogState::kCutOff;
  } else if (follows) {
    const std::lock_guard lock(mutex_);
    replaced_before_start_.clear();
    IndexFiles();
    log_state_ = LogState::kCurrent;
  }
}

void Directory::Subscribe(std::function<void()> listener) {
  const std::lock_guard lock(mutex_);
  listeners_.push_back(std::move(listener));
}

void Directory::Notify(std::unique_lock<std::mutex>& lock) const {
  const std::vector<std::function<void()>> listeners = listeners_;
  lock.unlock();
  for (const std::function<void()>& listener : listeners) {
    listener();
  }
}

}  // namespace holdfast::auth

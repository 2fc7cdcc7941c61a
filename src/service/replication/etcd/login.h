// The login of a client at etcd: which token calls carry, which password the next login sends, and
// when the token is replaced. No I/O; not thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "common/base/time.h"

namespace holdfast::etcd {

class Login {
 public:
  using Time = std::chrono::steady_clock::time_point;

  // A login costs etcd a bcrypt hash and a log entry, and a slow etcd causes many timeouts.
  static constexpr Duration kRefreshInterval = Seconds(3);

  // Sets the configured password, as it was last read from its file.
  void SetPassword(std::string password) { configured_ = std::move(password); }

  // Whether there is a token, or etcd has said that it needs none.
  bool AllowsCalls() const { return allows_calls_; }
  // Empty while there is none.
  const std::string& token() const { return token_; }
  // Call it when etcd has rejected the token.
  void DropToken();

  // Whether a login should begin now, because there is no token or it will soon expire.
  bool IsDue(Time now) const;

  // Whether a timeout justifies a new login now. A rebuilt or restored etcd does not reject a token
  // that names a later log index than its own: it holds the call until it reaches that index.
  bool MayRefresh(Time now) const;

  // Returns the password to send. The current token stays in use until OnAccepted. Only one login
  // may be in progress; it ends with one of the three calls below.
  std::string Begin(Time now);
  // The token is empty if etcd needs none. One without a lifetime lasts as long as it is used.
  void OnAccepted(std::string token, std::optional<Duration> lifetime = {});
  // Returns true if the caller should begin another login at once. That one sends the password that
  // etcd accepted last, so the file may be changed before the password in etcd is.
  bool OnWrongPassword();
  void OnOtherFailure();

 private:
  std::string TakeSent();

  std::string configured_;
  std::optional<std::string> accepted_;  // The last one that worked, unless it was rejected since.
  std::optional<std::string> sent_;      // That of the login in progress.
  bool falls_back_ = false;              // The next login sends `accepted_`.
  std::optional<Time> begun_at_;
  Time retry_at_{};  // After a failure, no login is due before this.
  std::optional<Time> renew_at_;
  std::string token_;
  bool allows_calls_ = false;
};

// Returns the time until a JSON Web Token expires, or nothing for another kind of token.
std::optional<Duration> LifetimeOfToken(std::string_view token,
                                        std::chrono::system_clock::time_point now);
// A simple token ends with the index of its login in etcd's Raft log.
std::optional<std::int64_t> RaftIndexOfToken(std::string_view token);

}  // namespace holdfast::etcd

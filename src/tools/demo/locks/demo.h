// The demonstration: two clients and a small store that is protected by a lock, on a server that
// loses a reply and is killed. Every step is asserted.
#pragma once

#include <memory>
#include <optional>
#include <stop_token>
#include <string>

#include "common/cmdline/command_line.h"
#include "holdfast/client.h"
#include "holdfast/result.h"
#include "tools/demo/demo_report.h"
#include "tools/demo/fault_proxy.h"
#include "tools/demo/fixture.h"

namespace holdfast::demo {

// The resource that the lock protects. It, not the lock service, has the last word: it remembers
// the highest fencing token that it has seen and refuses what comes with a lower one.
class ProtectedStore {
 public:
  bool Write(std::uint64_t token, const std::string& value);
  const std::string& value() const { return value_; }
  std::uint64_t highest() const { return highest_; }

 private:
  std::uint64_t highest_ = 0;
  std::string value_;
};

class Demo {
 public:
  // `server` may be null: then the service is somebody else's, and nothing is killed.
  Demo(cli::Connection connection, Process* server, DemoReport& report);
  ~Demo();
  Demo(const Demo&) = delete;
  Demo& operator=(const Demo&) = delete;

  // Blocks for about ten seconds. An error if the service cannot be used at all; what is wrong with
  // its behaviour is in the report. A stop takes effect between two scenes.
  Status Run(const std::stop_token& stop);

 private:
  using Lease = Result<client::AcquireResult>;

  Status Connect();
  Status MakeNamespace();
  // Each returns false if the rest makes no sense any more.
  bool PausedHolderIsFenced();
  bool OldHolderWakesUp(const client::AcquireResult& old);
  bool LostReplyIsAskedForAgain();
  bool KilledServerForgetsNothing();
  bool EveryoneLetsGo();
  void DeleteNamespace();

  client::AcquireRequest Request(const std::string& resource, const std::string& owner,
                                 Duration ttl) const;
  // An assertion that it was granted. `what` ends in "token N".
  bool Granted(const Lease& lease, const std::string& actor, const std::string& what);
  // Whether it is held with this token and lease.
  bool HeldWith(const std::string& resource, const client::Grant& grant);

  cli::Connection connection_;
  Process* const server_;
  DemoReport& report_;
  ProtectedStore store_;
  FaultProxy proxy_;
  std::unique_ptr<client::Client> admin_;
  std::unique_ptr<client::Client> a_;
  std::unique_ptr<client::Client> b_;
  std::unique_ptr<client::Client> c_;  // through the proxy
  std::unique_ptr<client::Hold> b_lock_;
  std::optional<client::AcquireRequest> c_request_;
  std::optional<client::Grant> c_grant_;
};

}  // namespace holdfast::demo

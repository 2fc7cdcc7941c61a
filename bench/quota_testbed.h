// Starts the servers of a quota benchmark on loopback. The destructor stops them and removes their
// data.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include <sys/types.h>

#include "common/process/local_server.h"
#include "holdfast/result.h"
#include "tools/bench/peer_servers.h"

namespace holdfast::bench {

struct TestbedOptions {
  std::string holdfast;  // The path of the program.
  std::string redis = "redis-server";
  std::string work_dir = ".";  // The testbed creates its own directory in this one.
};

// A running server or agent.
struct Process {
  pid_t pid = 0;
  int resp_port = 0;
  int http_port = 0;  // Redis has none.
  int main_port = 0;  // Only a Holdfast server has one.
  std::string ca{};   // The file that clients trust, if the main and HTTP ports have TLS.

  // Returns 0 if the process has ended.
  double ResidentBytes() const;
};

enum class RedisPersistence : std::uint8_t { kNone, kSyncEveryWrite };

class QuotaTestbed {
 public:
  explicit QuotaTestbed(TestbedOptions options) : options_(std::move(options)) {}

  Result<Process> StartRedis(RedisPersistence persistence);
  // A testbed has at most one Holdfast server.
  Result<Process> StartServer(Transport transport = Transport::kPlain);
  // If no server has been started, the agent's endpoint is a reserved port without a listener.
  Result<Process> StartAgent(const std::vector<std::string>& flags);
  // Runs `holdfast quota ARGUMENTS` against the server.
  Status RunQuotaCommand(const std::vector<std::string>& arguments);

 private:
  // What one process needs before it can start.
  struct Resources {
    std::string directory;
    int resp_port = 0;
    int http_port = 0;
  };

  // The first call also creates the testbed's directory and chooses the server's endpoint.
  Result<Resources> Allocate();
  Result<Process> Start(std::string name, std::vector<std::string> command,
                        const Resources& resources);

  const TestbedOptions options_;
  int main_port_ = 0;
  std::string ca_;  // It is empty unless the server uses TLS.
  std::optional<ScratchDirectory> scratch_;
  // The newest process is at the front, so that agents stop before their server. This is the last
  // member, so that all of them stop before their data is removed.
  std::deque<LocalServer> processes_;
};

}  // namespace holdfast::bench

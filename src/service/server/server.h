// A whole server in one object: disk, engine, audit log and fronts, wired from a Config.
// `holdfast server` is RunServer.
#pragma once

#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "common/base/clock.h"
#include "common/grpc/queue.h"
#include "common/storage/file_system.h"
#include "common/tls/tls_context.h"
#include "gossip/transport/gossiper.h"
#include "holdfast/result.h"
#include "service/engine/embedded_runner.h"
#include "service/engine/runner.h"
#include "service/front/backup_sender.h"
#include "service/front/front_handle.h"
#include "service/front/http/http_front.h"
#include "service/observe/audit.h"
#include "service/observe/telemetry.h"
#include "service/quota/coordinator_thread.h"
#include "service/server/access_control.h"
#include "service/server/backup_schedule.h"
#include "service/server/config.h"
#include "service/server/drain_monitor.h"
#include "service/server/machine_monitor.h"
#include "service/server/node.h"
#include "service/server/revocation_reporter.h"

namespace holdfast::server {

// Methods are thread-safe, except that Stop is for one thread at a time.
class Server {
 public:
  // Recovers the data directory and listens. Errors: kInvalidArgument of the configuration, those
  // of Runner::Start, kUnavailable when it cannot listen.
  static Result<std::unique_ptr<Server>> Start(const Config& config);
  ~Server();
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;

  // HOST:PORT with the real port.
  const std::string& address() const { return front_->address(http::kMainListener); }
  engine::Runner& runner() { return *runner_; }
  // That of `http_listen`, or empty without it.
  const std::string& http_address() const { return front_->address(http::kHttp1Listener); }
  // These count the gRPC calls and the other HTTP requests.
  observe::FrontCounters counters() const { return front_->counters(front::Traffic::kGrpc); }
  observe::FrontCounters http_counters() const {
    return front_->counters(front::Traffic::kPrimary);
  }
  // Returns the loads that the HTTP front does not know itself.
  std::vector<observe::FrontLoad> loads() const;

  // Takes nothing new, finishes what is queued, answers those that wait with UNAVAILABLE, and
  // closes the journal. Takes at most about stop_timeout. Idempotent.
  void Stop();
  // Opens the audit log again, after a rotation, and refreshes everything, also the identities.
  void Reopen();
  // Reads tokens, certificates and node.peers again, and checks the machine. By one thread.
  // The [[identity]] tables are read if the argument or the setting reload_identities says so.
  void Refresh(bool reloads_identities = false);
  // Where Refresh finds node.peers. Without a source they stay. By the thread of Refresh.
  void SetConfigSource(ConfigSource source) { config_source_ = std::move(source); }

 private:
  explicit Server(const Config& config) : config_(config) {}
  Status Open();
  Status StartRunner();
  Status OpenFronts();
  Status OpenHttp();
  Status OpenResp();
  Status StartGossip();
  void DrainFronts(std::size_t count);
  Status OpenAuditLog();
  Status RenewCertificate() const;
  void CheckMachine();
  void OnState(const core::Machine& machine, bool follows);

  const Config config_;
  SystemClock clock_;
  MachineMonitor monitor_{config_, clock_};
  std::unique_ptr<storage::FileSystem> files_;
  std::unique_ptr<AccessControl> access_;
  std::unique_ptr<observe::AuditLog> audit_;  // null without one
  std::unique_ptr<observe::Telemetry> telemetry_;
  quota::CoordinatorThread quota_;
  UpgradeBackupProgress upgrade_backup_;
  RestoreNeeds restore_needs_;
  rpc::Queue queue_;  // of the runner and its peers, so it goes after them
  std::unique_ptr<engine::Runner> runner_;
  std::unique_ptr<peers::PeerServer> peers_;    // null when embedded
  std::unique_ptr<gossip::Gossiper> gossiper_;  // null without gossip
  std::unique_ptr<front::BackupSender> backups_;
  std::jthread backup_schedule_;
  std::jthread backup_copier_;
  std::unique_ptr<RevocationReporter> revocations_;      // It is null on a single server.
  std::unique_ptr<tls::ServerSessionFactory> resp_tls_;  // It is null without resp_tls.
  std::unique_ptr<front::FrontHandle> resp_;             // null without one
  std::unique_ptr<http::HttpFront> front_;
  std::unique_ptr<DrainMonitor> drain_monitor_;  // It is null on a single server.
  std::jthread heartbeat_;                       // It runs only under a supervisor.
  ConfigSource config_source_;
  std::string refresh_problem_;
  bool stopped_ = false;
};

// Blocks SIGTERM, SIGINT and SIGHUP in the calling thread and those that it starts: before the
// first thread.
void BlockSignals();

// Waits in the calling thread: SIGHUP reopens the audit log and reads
// credentials again, which also happens now and then, SIGTERM and SIGINT stop the server,
// and then this returns. BlockSignals must have come first.
void RunUntilSignal(Server& server);

// BlockSignals, Start, a log line when ready, RunUntilSignal.
Status RunServer(const Config& config, ConfigSource source = {});

}  // namespace holdfast::server

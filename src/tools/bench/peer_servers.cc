#include "tools/bench/peer_servers.h"

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <utility>
#include <vector>

#include <fmt/core.h>

#include "common/process/free_port.h"
#include "tools/bench/channel.h"
#include "tools/bench/loopback_certificate.h"
#include "tools/bench/peer_load.h"
#include "tools/bench/zookeeper_server.h"
#include "tools/load/load_loop.h"

namespace holdfast::bench {
namespace {

bool HoldfastAnswers(int port) {
  const auto channel = MakeChannel(Listen(port), 0);
  return WaitConnected(*channel, Listen(port), LoadClock::now() + Millis(200)).ok();
}

std::vector<std::string> RedisCommand(const std::string& binary, const std::string& data,
                                      int port) {
  // No automatic rewrite of the AOF: it would run into the measurements of the others too.
  return {binary,
          "--port",
          std::to_string(port),
          "--bind",
          "127.0.0.1",
          "--dir",
          data,
          "--appendonly",
          "yes",
          "--appendfsync",
          "always",
          "--save",
          "",
          "--auto-aof-rewrite-percentage",
          "0"};
}

std::vector<std::string> EtcdCommand(const std::string& binary, const std::string& data, int port,
                                     int peer_port) {
  const std::string client = "http://" + Listen(port);
  const std::string peer = "http://" + Listen(peer_port);
  return {binary,
          "--name",
          "bench",
          "--data-dir",
          data,
          "--listen-client-urls",
          client,
          "--advertise-client-urls",
          client,
          "--listen-peer-urls",
          peer,
          "--initial-advertise-peer-urls",
          peer,
          "--initial-cluster",
          "bench=" + peer,
          "--log-level",
          "warn"};
}

std::vector<std::string> HoldfastCommand(const PeersBenchOptions& options, const std::string& data,
                                         int port, int resp_port) {
  std::vector<std::string> command = {
      options.holdfast, "server",     "--data-dir", data,
      "--listen",       Listen(port), "--resp",     Listen(resp_port)};
  command.insert(command.end(), options.holdfast_arguments.begin(),
                 options.holdfast_arguments.end());
  return command;
}

LocalServer::Options RedisServer(const std::string& binary, const std::string& directory,
                                 int port) {
  const std::string data = directory + "/data";
  std::error_code failed;
  std::filesystem::create_directories(data, failed);
  return {.name = "redis",
          .command = RedisCommand(binary, data, port),
          .log_file = directory + "/log",
          .ready = [port] { return RespAnswers(port); }};
}

// Makes Redis or Holdfast serve `running.port` over TLS.
Status AddTls(const std::string& system, Running& running, LocalServer::Options& start) {
  const Result<tls::TlsFiles> files = WriteLoopbackCertificate(running.directory->path());
  if (!files.ok()) {
    return files.error();
  }
  running.ca = files->ca;
  const std::vector<std::string> arguments =
      system == "holdfast"
          ? ServerTlsArguments(*files)
          : std::vector<std::string>{"--tls-port",         std::to_string(running.port),
                                     "--tls-cert-file",    files->certificate,
                                     "--tls-key-file",     files->key,
                                     "--tls-auth-clients", "no"};
  start.command.insert(start.command.end(), arguments.begin(), arguments.end());
  start.ready = [&running] {
    return RespAnswers(running.resp_port) && ConnectTo(running.port).ok();
  };
  return {};
}

// `second_port` is a further free port.
Result<LocalServer> StartIn(const PeersBenchOptions& options, const PeerPrograms& programs,
                            const std::string& system, Transport transport, int second_port,
                            Running& running) {
  const std::string& directory = running.directory->path();
  const std::string data = directory + "/data";
  const int port = running.port;
  LocalServer::Options start;
  start.name = system;
  start.log_file = directory + "/log";
  if (system == "postgresql") {
    running.password = programs.postgres->password();
    return programs.postgres->Start(port, MostConnections(options), start.log_file);
  }
  if (system == "redis") {
    running.resp_port = transport == Transport::kTls ? second_port : port;
    start = RedisServer(programs.redis, directory, running.resp_port);
  } else if (system == "etcd") {
    start.command = EtcdCommand(programs.etcd, data, port, second_port);
    start.ready = [port] { return EtcdAnswers(port); };
  } else {
    running.resp_port = second_port;
    running.http_port = port;
    start.command = HoldfastCommand(options, data, port, second_port);
    start.ready = [port, second_port] { return HoldfastAnswers(port) && RespAnswers(second_port); };
  }
  if (transport == Transport::kTls) {
    if (const Status added = AddTls(system, running, start); !added.ok()) {
      return added.error();
    }
  }
  return LocalServer::Start(std::move(start));
}

Status StartOne(const PeersBenchOptions& options, const PeerPrograms& programs,
                const std::string& system, Transport transport, Running& running) {
  const Result<std::vector<int>> ports = FreePorts(2);
  if (!ports.ok()) {
    return ports.error();
  }
  running.port = (*ports)[0];
  Result<LocalServer> server = StartIn(options, programs, system, transport, (*ports)[1], running);
  if (!server.ok()) {
    return server.error();
  }
  running.servers.push_back(std::move(*server));
  return {};
}

Status StartRedlock(const std::string& binary, Running& running) {
  const Result<std::vector<int>> ports = FreePorts(kRedlockServers);
  if (!ports.ok()) {
    return ports.error();
  }
  for (const int port : *ports) {
    Result<LocalServer> server = LocalServer::Start(
        RedisServer(binary, fmt::format("{}/{}", running.directory->path(), port), port));
    if (!server.ok()) {
      return server.error();
    }
    running.servers.push_back(std::move(*server));
  }
  running.ports = *ports;
  return {};
}

Status StartZooKeeper(const std::string& jar, Running& running) {
  Result<ZooKeeperCluster> cluster =
      ZooKeeperCluster::Start(jar, running.directory->path(), kZooKeeperServers);
  if (!cluster.ok()) {
    return cluster.error();
  }
  running.port = cluster->leader_port;
  running.servers = std::move(cluster->servers);
  return {};
}

}  // namespace

int MostConnections(const PeersBenchOptions& options) {
  int most = 1;
  for (const int connections : options.concurrency) {
    most = std::max(most, connections);
  }
  return most;
}

std::string Listen(int port) {
  return fmt::format("127.0.0.1:{}", port);
}

std::vector<pid_t> Running::more_pids() const {
  return {pids.begin() + (pids.empty() ? 0 : 1), pids.end()};
}

Result<std::unique_ptr<Running>> StartServer(const PeersBenchOptions& options,
                                             const PeerPrograms& programs,
                                             const std::string& system, Transport transport) {
  auto running = std::make_unique<Running>();
  if (system == "etcd" && options.running_etcd != 0) {
    running->port = options.running_etcd;
    running->pids = options.running_etcd_pids;
    return running;
  }
  if (system == "holdfast" && options.running_holdfast != 0) {
    running->port = options.running_holdfast;
    running->resp_port = options.running_resp;
    running->http_port = transport == Transport::kTls ? options.running_https : running->port;
    running->ca = options.running_ca;
    running->pids = options.running_holdfast_pids;
    return running;
  }
  Result<ScratchDirectory> directory = ScratchDirectory::Create(options.work_dir);
  if (!directory.ok()) {
    return directory.error();
  }
  running->directory.emplace(std::move(*directory));
  const Status started = system == "redlock" ? StartRedlock(programs.redlock, *running)
                         : system == "zookeeper"
                             ? StartZooKeeper(programs.zookeeper, *running)
                             : StartOne(options, programs, system, transport, *running);
  if (!started.ok()) {
    return started.error();
  }
  for (const LocalServer& server : running->servers) {
    running->pids.push_back(server.pid());
  }
  return running;
}

}  // namespace holdfast::bench

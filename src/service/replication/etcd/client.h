// The gRPC shell around the replicated journal: carries its transactions and its watch to an etcd
// cluster, over one completion queue. service/replication/etcd_endpoints.h decides which endpoint
// it asks. With several endpoints, every call fails until Health has compared them.
#pragma once

#include <functional>
#include <memory>
#include <stop_token>
#include <string>
#include <vector>

#include "common/base/time.h"
#include "common/grpc/queue.h"
#include "common/tls/tls_files.h"
#include "holdfast/result.h"
#include "service/replication/etcd_wire.h"

namespace holdfast::etcd {

namespace wire = journal::etcd;

struct ClientOptions {
  std::vector<std::string> endpoints;  // HOST:PORT, at least one
  std::string prefix;                  // what the watch is about, such as "/holdfast/"
  std::string user;                    // empty: no authentication
  std::string password;
  // Called before each login, so that the password can be replaced. Must not block. May be empty.
  std::function<Result<std::string>()> read_password = {};
  bool tls = false;
  tls::TlsFiles files;  // without a CA: the system's
  // Its members stand in several sites. The nearest that is sound is asked then, and not the
  // leader; and after a failure every other attempt still goes to it, since a whole site may be
  // silent.
  bool wide_area = false;
  wire::KnownLog known_log = {};
  bool is_distant = false;  // A connection may take longer, as it may with `wide_area`.
};

class Client {
 public:
  struct Handlers {
    // Called by the queue's thread; must not block.
    std::function<void(std::uint64_t id, wire::Answer&&)> on_answer;
    std::function<void(std::uint64_t id, wire::WatchNews&&)> on_news;
  };

  // Connects in the background. `queue` must outlive it. kInvalidArgument without endpoints.
  static Result<std::unique_ptr<Client>> Create(const ClientOptions& options, rpc::Queue& queue,
                                                Handlers handlers);
  virtual ~Client() = default;

  // Exactly one on_answer follows. Thread-safe, as are the others.
  virtual void Send(std::uint64_t id, const wire::Txn& txn, Duration timeout) = 0;
  // In place of the watch before, of which nothing more is heard... except what is on its way.
  virtual void Watch(std::uint64_t id, wire::Revision revision) = 0;
  virtual void StopWatch() = 0;
  // Blocks, and uses the connection of the watch: a long list does not hold up what is sent. A read
  // that fails is repeated at the other endpoints.
  virtual wire::Answer Call(const wire::Txn& txn, Duration timeout) = 0;
  // Asks every endpoint, each for at most `timeout`, and none after a stop. Blocks.
  virtual std::vector<wire::EndpointHealth> Health(Duration timeout,
                                                   const std::stop_token& stop) = 0;
  // Returns an error while the endpoints have not been compared, or disagree.
  virtual Status CheckEndpoints() = 0;
  std::vector<wire::EndpointHealth> Health(Duration timeout) { return Health(timeout, {}); }
};

}  // namespace holdfast::etcd

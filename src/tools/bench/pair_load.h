// A closed loop of lock and unlock pairs on one thread, for the protocols that are written by hand:
// RESP and HTTP. A Dialect supplies the messages.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/time.h"
#include "common/tls/tls_files.h"
#include "holdfast/result.h"
#include "tools/load/recorder.h"

namespace holdfast::bench {

// A client that acquires and releases its own lock, with one request at a time.
struct PairWorker {
  std::string key;
  std::string client_id;  // It is random, and has 32 hexadecimal digits.
  std::string_view endpoint;
  std::uint64_t turn = 0;  // The number of the current pair, from 1.
  bool releasing = false;
  std::string proof = {};  // What a release must present: a value of our own, or the lease ID.
};

struct PairResponse {
  enum class Kind : std::uint8_t {
    kSuccess,
    kRefusal,
    kFailure,  // It is counted, and the request is sent again.
    kFatal,    // The load ends with `error`.
  };

  Kind kind = Kind::kSuccess;
  std::string name = {};  // The name under which a refusal or a failure is counted.
  std::optional<Error> error = {};
};

// How one system spells acquire and release.
class Dialect {
 public:
  virtual ~Dialect() = default;
  // These append a request. The same worker and turn must give the same request.
  virtual void AppendAcquire(PairWorker& worker, std::string& out) = 0;
  virtual void AppendRelease(const PairWorker& worker, std::string& out) = 0;
  // Removes the response to the worker's request from the front of `in`, or returns nothing if it
  // is incomplete.
  virtual std::optional<PairResponse> TakeResponse(PairWorker& worker, std::string_view& in) = 0;
};

struct PairLoadOptions {
  std::vector<std::string> endpoints;  // Connections take these HOST:PORT in turn.
  std::optional<tls::TlsFiles> tls = {};
  int connections = 1;
  int outstanding = 1;           // The number of workers on each connection.
  std::string prefix = "bench";  // Locks are named PREFIX/NUMBER.
  Duration connect_timeout = Seconds(20);
  Recorder::Options recorder;  // Its `begin` is set when all connections are open.
};

struct PairLoadResult {
  LoadResult load;
  std::uint64_t unanswered = 0;  // The requests that had no response 5 s after the end.
};

// Fails with kUnavailable if a connection cannot be opened or breaks.
Result<PairLoadResult> RunPairLoad(const PairLoadOptions& options, Dialect& dialect);

}  // namespace holdfast::bench

// Counts and logs the TLS problems of RESP connections.
#include "service/front/resp/tls_problems.h"

#include <atomic>
#include <cstdint>
#include <string_view>

#include "common/base/log.h"
#include "common/base/log_throttle.h"

namespace holdfast::resp {
namespace {

class ProblemLog {
 public:
  void Record(const char* message, const std::string& peer, std::string_view reason) {
    const std::uint64_t total = ++total_;
    if (throttle_.Allow()) {
      log::Warning("{} listener=resp peer={} reason=\"{}\" total={}", message, peer, reason, total);
    }
  }

 private:
  std::atomic<std::uint64_t> total_{0};
  log::Throttle throttle_;
};

}  // namespace

void LogPlainClientOnTlsPort(const std::string& peer) {
  static ProblemLog problems;
  problems.Record("closed a connection that does not use TLS", peer,
                  "resp_tls is set, so the client must connect with rediss://");
}

void LogTlsClientOnPlainPort(const std::string& peer) {
  static ProblemLog problems;
  problems.Record("closed a connection that began a TLS handshake", peer,
                  "this listener does not use TLS: connect with redis://, or to a server that has "
                  "resp_tls set");
}

void LogTlsFailure(const std::string& peer, const std::string& error) {
  static ProblemLog problems;
  problems.Record("closed a connection after a TLS error", peer, error);
}

}  // namespace holdfast::resp

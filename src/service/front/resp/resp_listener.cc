// Accepts RESP connections and sets their socket options.
#include "service/front/resp/resp_listener.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include "common/base/errors.h"
#include "common/net/listen.h"
#include "service/front/resp/resp_error.h"

namespace holdfast::resp {
namespace {

// TCP keepalive detects a client whose machine has vanished. It probes after 10 s of silence, and
// gives up 15 s later.
void SetSocketOptions(int socket) {
  const int on = 1;
  setsockopt(socket, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
  const std::pair<int, int> options[] = {{TCP_NODELAY, 1},
                                         {TCP_KEEPIDLE, 10},
                                         {TCP_KEEPINTVL, 5},
                                         {TCP_KEEPCNT, 3},
                                         {TCP_USER_TIMEOUT, 25'000}};
  for (const auto& [option, value] : options) {
    setsockopt(socket, IPPROTO_TCP, option, &value, sizeof value);
  }
}

}  // namespace

std::string ConnectionRefusal(const std::string& reason, ErrorCode code) {
  std::string text;
  RespWriter writer(text, 2);
  WriteError(MakeError(code, reason), writer);
  return text;
}

Status RespListener::Listen(const std::string& listen) {
  const Result<net::ListeningSocket> socket = net::Listen(listen);
  if (!socket.ok()) {
    return socket.error();
  }
  fcntl(socket->descriptor, F_SETFL, O_NONBLOCK);
  socket_.emplace(poller_, socket->descriptor, acceptable_);
  address_ = net::WithPort(listen, socket->port);
  socket_->Read({}, acceptable_);
  return {};
}

void RespListener::Close() {
  if (socket_.has_value()) {
    socket_->Close();
  }
}

void RespListener::Accept(bool ok) {
  if (!ok || socket_->descriptor() < 0) {
    return;
  }
  const net::ConnectionLimiter::Accepted accepted = limiter_.Accept(socket_->descriptor());
  if (accepted.retry_later) {
    return poller_.After(net::kAcceptRetryDelay, acceptable_);
  }
  socket_->Read({}, acceptable_);
  if (accepted.descriptor >= 0) {
    SetSocketOptions(accepted.descriptor);
    on_accept_(accepted.descriptor);
  }
}

}  // namespace holdfast::resp

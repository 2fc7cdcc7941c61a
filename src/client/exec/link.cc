#include "client/exec/link.h"

#include <array>
#include <cerrno>
#include <system_error>

#include <sys/socket.h>
#include <unistd.h>

namespace holdfast::exec {

Result<LinkEnds> MakeLink() {
  std::array<int, 2> files{};
  if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, files.data()) != 0) {
    return Error{ErrorCode::kIo, "socketpair: " + std::generic_category().message(errno), {}, {}};
  }
  return LinkEnds{.wrapper = FileDescriptor(files[0]), .supervisor = FileDescriptor(files[1])};
}

bool SendBytes(int file, const void* message, std::size_t size) {
  ssize_t sent = 0;
  do {
    sent = send(file, message, size, MSG_DONTWAIT | MSG_NOSIGNAL);
  } while (sent < 0 && errno == EINTR);
  return sent == static_cast<ssize_t>(size);
}

Received ReceiveBytes(int file, void* message, std::size_t size) {
  ssize_t got = 0;
  do {
    got = recv(file, message, size, MSG_DONTWAIT);
    // ECONNRESET comes once, if the other side has ended without reading our last message. What it
    // sent before is still there.
  } while (got < 0 && (errno == EINTR || errno == ECONNRESET));
  if (got < 0 && (errno == EAGAIN || errno == EWOULDBLOCK)) {
    return Received::kNothing;
  }
  return got == static_cast<ssize_t>(size) ? Received::kMessage : Received::kGone;
}

}  // namespace holdfast::exec

// Unix sockets report their peer themselves. For TCP, this looks the peer's socket up with the
// netlink protocol of sock_diag(7), as `ss` does.
#include "common/net/socket_owner.h"

#include <array>
#include <atomic>
#include <cerrno>
#include <cstdint>
#include <cstring>
#include <fstream>
#include <system_error>

#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/file_descriptor.h"
#include "common/base/log.h"

namespace holdfast::net {
namespace {

// One end of a TCP connection, in network byte order. An IPv4 address is mapped to IPv6, because
// the two ends of one connection may use different families.
struct SocketEnd {
  std::array<std::uint32_t, 4> address{};
  std::uint16_t port = 0;

  bool is_ipv4() const { return address[0] == 0 && address[1] == 0 && address[2] == htonl(0xFFFF); }
  bool is_loopback() const {
    return is_ipv4() ? ntohl(address[3]) >> 24U == IN_LOOPBACKNET
                     : address == std::array<std::uint32_t, 4>{0, 0, 0, htonl(1)};
  }
  // Writes the address in the form that inet_diag_sockid has for its family.
  void CopyAddressTo(void* words) const {
    std::memcpy(words, is_ipv4() ? &address[3] : address.data(), is_ipv4() ? 4 : 16);
  }
  bool operator==(const SocketEnd&) const = default;
};

SocketEnd MakeSocketEnd(int family, const void* address, std::uint16_t port) {
  SocketEnd end{{0, 0, htonl(0xFFFF), 0}, port};
  std::memcpy(family == AF_INET ? &end.address[3] : end.address.data(), address,
              family == AF_INET ? 4 : 16);
  return end;
}

// `get_name` is getsockname or getpeername.
std::optional<SocketEnd> FindSocketEnd(int descriptor, decltype(&getsockname) get_name) {
  sockaddr_in6 v6{};
  socklen_t size = sizeof v6;
  if (get_name(descriptor, reinterpret_cast<sockaddr*>(&v6), &size) != 0) {
    return std::nullopt;
  }
  sockaddr_in v4{};
  std::memcpy(&v4, &v6, sizeof v4);
  return v6.sin6_family == AF_INET ? MakeSocketEnd(AF_INET, &v4.sin_addr, v4.sin_port)
                                   : MakeSocketEnd(AF_INET6, &v6.sin6_addr, v6.sin6_port);
}

template <typename Value>
std::optional<Value> GetSocketOption(int descriptor, int level, int option) {
  Value value{};
  socklen_t size = sizeof value;
  return getsockopt(descriptor, level, option, &value, &size) == 0 ? std::optional(value)
                                                                   : std::nullopt;
}

void ReportLookupFailure(int error) {
  static std::atomic_flag is_reported;
  if (!is_reported.test_and_set()) {
    log::Warning(
        "cannot ask the kernel who owns a local connection, so only an identity can be an "
        "administrator; this needs sockets of the family AF_NETLINK error=\"{}\"",
        std::generic_category().message(error));
  }
}

// Returns the socket that the kernel would give a packet from `remote` to `local`. That can be a
// listener, or the remains of a closed connection.
std::optional<inet_diag_msg> LookUpSocket(const SocketEnd& local, const SocketEnd& remote) {
  // Keeping the socket saves two thirds of the time, and still works when descriptors run short.
  thread_local FileDescriptor kernel;
  if (!kernel.ok()) {
    kernel = FileDescriptor(socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG));
  }
  struct {
    nlmsghdr header;
    inet_diag_req_v2 body;
  } request{};
  request.header.nlmsg_len = sizeof request;
  request.header.nlmsg_type = SOCK_DIAG_BY_FAMILY;
  request.header.nlmsg_flags = NLM_F_REQUEST;
  request.body.sdiag_family = local.is_ipv4() ? AF_INET : AF_INET6;
  request.body.sdiag_protocol = IPPROTO_TCP;
  request.body.id.idiag_sport = local.port;
  request.body.id.idiag_dport = remote.port;
  local.CopyAddressTo(&request.body.id.idiag_src);
  remote.CopyAddressTo(&request.body.id.idiag_dst);
  request.body.id.idiag_cookie[0] = request.body.id.idiag_cookie[1] = INET_DIAG_NOCOOKIE;
  struct {
    nlmsghdr header;
    inet_diag_msg body;
  } response{};
  // The kernel queues its one response before send returns. Only a privileged process could send
  // another message to this socket.
  if (!kernel.ok() || send(kernel.get(), &request, sizeof request, 0) < 0 ||
      recv(kernel.get(), &response, sizeof response, MSG_DONTWAIT) < 0) {
    ReportLookupFailure(errno);
    kernel = FileDescriptor();
    return std::nullopt;
  }
  return response.header.nlmsg_type == SOCK_DIAG_BY_FAMILY ? std::optional(response.body)
                                                           : std::nullopt;
}

std::optional<uid_t> FindTcpPeerAccount(int descriptor) {
  const std::optional<SocketEnd> own = FindSocketEnd(descriptor, getsockname);
  const std::optional<SocketEnd> peer = FindSocketEnd(descriptor, getpeername);
  if (!own.has_value() || !peer.has_value() || !peer->is_loopback()) {
    return std::nullopt;
  }
  const std::optional<inet_diag_msg> found = LookUpSocket(*peer, *own);
  // A socket that no process has open any more lacks an inode, and may report the owner 0.
  if (!found.has_value() || found->idiag_state != TCP_ESTABLISHED || found->idiag_inode == 0 ||
      MakeSocketEnd(found->idiag_family, &found->id.idiag_src, found->id.idiag_sport) != *peer ||
      MakeSocketEnd(found->idiag_family, &found->id.idiag_dst, found->id.idiag_dport) != *own) {
    return std::nullopt;
  }
  // If this connection was reset meanwhile, its addresses may belong to somebody else's by now.
  const auto info = GetSocketOption<tcp_info>(descriptor, IPPROTO_TCP, TCP_INFO);
  return info.has_value() && info->tcpi_state != TCP_CLOSE ? std::optional(found->idiag_uid)
                                                           : std::nullopt;
}

// In a user namespace, the kernel reports every account that is not mapped as the overflow user.
bool IsAmbiguous(uid_t account) {
  static const std::optional<uid_t> ambiguous = []() -> std::optional<uid_t> {
    std::uint64_t inside = 0;
    std::uint64_t outside = 0;
    std::uint64_t count = 0;
    std::ifstream("/proc/self/uid_map") >> inside >> outside >> count;
    uid_t overflow = 65534;
    std::ifstream("/proc/sys/kernel/overflowuid") >> overflow;
    return count == UINT32_MAX ? std::nullopt : std::optional(overflow);
  }();
  return account == ambiguous;
}

}  // namespace

std::optional<uid_t> FindPeerAccount(int descriptor) {
  if (GetSocketOption<int>(descriptor, SOL_SOCKET, SO_DOMAIN) != AF_UNIX) {
    return FindTcpPeerAccount(descriptor);
  }
  return GetSocketOption<ucred>(descriptor, SOL_SOCKET, SO_PEERCRED).transform([](ucred peer) {
    return peer.uid;
  });
}

bool IsOwnAccount(int descriptor) {
  const std::optional<uid_t> account = FindPeerAccount(descriptor);
  return account == 0U || (account == geteuid() && !IsAmbiguous(*account));
}

}  // namespace holdfast::net

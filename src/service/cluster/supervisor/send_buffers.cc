#include "service/cluster/supervisor/send_buffers.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include "common/base/file_descriptor.h"

namespace holdfast::cluster {
namespace {

// Bytes beyond the end of the text read as zero.
template <typename T>
T ReadStruct(std::string_view bytes, std::size_t offset = 0) {
  T value{};
  if (offset < bytes.size()) {
    std::memcpy(&value, &bytes[offset], std::min(sizeof(T), bytes.size() - offset));
  }
  return value;
}

// Netlink pads each message and each attribute to four bytes.
std::size_t Padded(std::size_t size) {
  return (size + 3) / 4 * 4;
}

bool DescribesFullBuffer(std::string_view message) {
  for (std::size_t at = sizeof(nlmsghdr) + sizeof(inet_diag_msg); at < message.size();) {
    const auto attribute = ReadStruct<nlattr>(message, at);
    if (attribute.nla_type == INET_DIAG_SKMEMINFO) {
      const auto memory =
          ReadStruct<std::array<std::uint32_t, SK_MEMINFO_VARS>>(message, at + sizeof(nlattr));
      return memory[SK_MEMINFO_WMEM_QUEUED] > memory[SK_MEMINFO_SNDBUF] / 4 * 3;
    }
    at += Padded(std::max<std::size_t>(attribute.nla_len, sizeof(nlattr)));
  }
  return false;
}

// Returns whether the port has any connection of this family.
bool AddFullBuffers(std::uint8_t family, int port, SendQueues& found) {
  struct {
    nlmsghdr header;
    inet_diag_req_v2 filter;
  } request{};
  request.header = {sizeof(request), SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST | NLM_F_DUMP, 0, 0};
  request.filter.sdiag_family = family;
  request.filter.sdiag_protocol = IPPROTO_TCP;
  request.filter.idiag_ext = 1U << (INET_DIAG_SKMEMINFO - 1U);
  request.filter.idiag_states = 1U << TCP_ESTABLISHED;
  request.filter.id.idiag_sport = htons(static_cast<std::uint16_t>(port));
  const FileDescriptor kernel(socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG));
  if (send(kernel.get(), &request, sizeof(request), 0) < 0) {
    return false;
  }
  bool has_connection = false;
  // The kernel queues each part of its response before the previous call returns.
  std::string buffer(std::size_t{32} << 10U, '\0');
  for (ssize_t size = 0;
       (size = recv(kernel.get(), buffer.data(), buffer.size(), MSG_DONTWAIT)) > 0;) {
    const std::string_view part(buffer.data(), static_cast<std::size_t>(size));
    for (std::size_t at = 0; at < part.size();) {
      const auto header = ReadStruct<nlmsghdr>(part, at);
      if (header.nlmsg_type != SOCK_DIAG_BY_FAMILY || header.nlmsg_len < sizeof(nlmsghdr)) {
        return has_connection;
      }
      has_connection = true;
      if (const std::string_view message = part.substr(at, header.nlmsg_len);
          DescribesFullBuffer(message)) {
        const auto socket = ReadStruct<inet_diag_msg>(message, sizeof(nlmsghdr));
        found[std::uint64_t{socket.id.idiag_cookie[1]} << 32U | socket.id.idiag_cookie[0]] =
            socket.idiag_wqueue;
      }
      at += Padded(header.nlmsg_len);
    }
  }
  return has_connection;
}

}  // namespace

SendQueues FindFullSendBuffers(int port) {
  SendQueues found;
  // Each query walks all sockets of the machine, of which a fleet has many. The port has one
  // listener, and so one family.
  if (!AddFullBuffers(AF_INET, port, found)) {
    AddFullBuffers(AF_INET6, port, found);
  }
  return found;
}

}  // namespace holdfast::cluster

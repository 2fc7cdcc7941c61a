#include "agent/daemon/peer_process.h"

#include <algorithm>
#include <fstream>
#include <string>

#include <sys/socket.h>

#include "client/connect/service.h"
#include "common/base/utf8.h"

namespace holdfast::agent_daemon {
namespace {

// Reads the name that `ps` shows. The arguments are never read, because they may contain secrets.
std::string ReadProgramName(pid_t pid) {
  std::string name;
  std::getline(std::ifstream("/proc/" + std::to_string(pid) + "/comm"), name);
  // A process chooses its name freely, and the kernel may cut it within a character.
  for (std::size_t at = 0; at < name.size();) {
    const std::size_t length = PrintableLength(std::string_view(name).substr(at));
    if (length == 0) {
      name[at] = '?';
    }
    at += std::max<std::size_t>(length, 1);
  }
  return name;
}

}  // namespace

std::optional<core::Process> FindPeerProcess(int descriptor) {
  static const std::string host = cli::DefaultOwner();
  ucred peer{};
  socklen_t size = sizeof peer;
  if (getsockopt(descriptor, SOL_SOCKET, SO_PEERCRED, &peer, &size) != 0) {
    return std::nullopt;
  }
  return core::Process{host, peer.uid, static_cast<std::uint32_t>(peer.pid),
                       ReadProgramName(peer.pid)};
}

}  // namespace holdfast::agent_daemon

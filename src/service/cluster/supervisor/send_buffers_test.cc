#include "service/cluster/supervisor/send_buffers.h"

#include <string>

#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <poll.h>
#include <sys/socket.h>

#include "common/base/file_descriptor.h"
#include "common/net/listen.h"

namespace holdfast::cluster {
namespace {

TEST(SendBuffers, AreFullOnlyOnThePortWhoseReaderHasStopped) {
  const Result<net::ListeningSocket> listening = net::Listen("127.0.0.1:0");
  ASSERT_TRUE(listening.ok());
  const FileDescriptor listener(listening->descriptor);
  const FileDescriptor reader(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  const sockaddr_in address{
      AF_INET, htons(static_cast<std::uint16_t>(listening->port)), {htonl(INADDR_LOOPBACK)}, {}};
  ASSERT_EQ(connect(reader.get(), reinterpret_cast<const sockaddr*>(&address), sizeof(address)), 0);
  pollfd arrival{listener.get(), POLLIN, 0};
  ASSERT_EQ(poll(&arrival, 1, 10'000), 1);
  const FileDescriptor writer(accept4(listener.get(), nullptr, nullptr, SOCK_CLOEXEC));
  EXPECT_TRUE(FindFullSendBuffers(listening->port).empty());

  // A late acknowledgement can make room again, so the buffer is filled until it is seen full.
  const std::string bytes(std::size_t{1} << 20U, 'x');
  SendQueues full;
  for (int i = 0; i < 1000 && full.empty(); ++i) {
    send(writer.get(), bytes.data(), bytes.size(), MSG_DONTWAIT);
    full = FindFullSendBuffers(listening->port);
  }
  ASSERT_EQ(full.size(), 1U);
  EXPECT_GT(full.begin()->second, 0);
  EXPECT_TRUE(FindFullSendBuffers(1).empty());
}

}  // namespace
}  // namespace holdfast::cluster

// Tests that a download of a backup gets past endpoints that are down or busy.
#include <future>
#include <vector>

#include "common/process/free_port.h"
#include "holdfast/client.h"
#include "tests/integration/server_fixture.h"

namespace holdfast::client {
namespace {

class BackupDownloadTest : public server::ServerFixture {
 protected:
  static Status Download(const std::vector<std::string>& endpoints, Duration timeout) {
    ClientOptions options;
    options.endpoints = endpoints;
    options.endpoint_order = EndpointOrder::kListed;
    options.timeout = timeout;
    const auto discard = [](std::uint64_t /*offset*/, const std::string& /*data*/) {
      return Status();
    };
    return Client::Create(options).value()->DownloadBackup(discard);
  }
};

TEST_F(BackupDownloadTest, TheNextEndpointIsTriedAlthoughTheFirstHasUsedUpTheTimeout) {
  Start();
  const std::string replaced = "127.0.0.1:" + std::to_string(bench::FreePort().value());
  constexpr Duration kBelowFirstPause = Millis(20);
  EXPECT_TRUE(Download({replaced, server().address()}, kBelowFirstPause).ok());
  EXPECT_EQ(Download({replaced}, kBelowFirstPause).error().code, ErrorCode::kUnavailable);
}

TEST_F(BackupDownloadTest, SimultaneousDownloadsTakeTurns) {
  Start();
  std::vector<std::future<Status>> downloads(5);
  for (std::future<Status>& download : downloads) {
    download =
        std::async(std::launch::async, Download, std::vector{server().address()}, Seconds(30));
  }
  for (std::future<Status>& download : downloads) {
    const Status status = download.get();
    EXPECT_TRUE(status.ok()) << status.error().message;
  }
}

}  // namespace
}  // namespace holdfast::client

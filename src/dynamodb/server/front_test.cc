// Tests the front over real connections, with a fake store.
#include "dynamodb/server/front.h"

#include <array>
#include <atomic>
#include <chrono>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <arpa/inet.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include "common/base/errors.h"

namespace holdfast::dynamodb_server {
namespace {

using testing::AllOf;
using testing::EndsWith;
using testing::HasSubstr;

// Records the bodies of PutItem in order, and responds to GetItem with the committed ones. Scan
// blocks until the test releases it.
class FakeStore {
 public:
  Backend backend() {
    Backend backend;
    backend.handle = [this](const dynamodb::ApiRequest& api_request, WallTime, bool hold) {
      return Handle(api_request, hold);
    };
    backend.finish_held = [this](std::uint64_t, WallTime) {
      return Handle({.operation = "PutItem", .body = {}, .account = {}, .region = {}, .host = {}},
                    false);
    };
    backend.is_bulk_read = [](const std::string& operation) { return operation == "Scan"; };
    backend.find_targets = [](const dynamodb::ApiRequest& api_request) {
      return dynamodb::RequestTargets{{"t"}, {"p=\"" + api_request.body + "\""}};
    };
    backend.inject_stream_fault = [this](items::StreamFault::Kind, const json::JsonObject&,
                                         WallTime) {
      changes_.emplace_back("fault");
      return items::Outcome<std::string>("{}");
    };
    backend.has_changes = [this] { return !changes_.empty(); };
    backend.commit = [this] { return Commit(); };
    backend.run_maintenance = [this](WallTime now, int) {
      maintenance_until = now;
      return ++maintenance_runs % 3 != 0;
    };
    backend.advance_clock = [](WallTime, Duration) {};
    backend.clear = [this] {
      stored = 0;
      return Status();
    };
    backend.copy_to = [](const std::string& folder) {
      return folder == "/full" ? Status(DiskFullError("no space")) : Status();
    };
    backend.disk_bytes = [] { return std::uint64_t{7}; };
    return backend;
  }

  std::atomic<std::size_t> stored = 0;
  std::atomic<int> commits = 0;
  std::atomic<bool> fails = false;
  std::promise<void> scans_may_end;  // releases one scan
  std::atomic<int> maintenance_runs = 0;
  std::atomic<WallTime> maintenance_until = WallTime{};

 private:
  dynamodb::ApiResponse Handle(const dynamodb::ApiRequest& api_request, bool hold) {
    dynamodb::ApiResponse response;
    response.body = "{}";
    if (api_request.operation == "Scan") {
      scans_may_end.get_future().wait();
    } else if (api_request.operation == "GetItem") {
      response.body = std::to_string(stored);
    } else if (hold) {
      response.held = 1;
    } else {
      changes_.push_back(api_request.body);
    }
    return response;
  }
  Status Commit() {
    ++commits;
    const std::size_t count = std::exchange(changes_, {}).size();
    if (fails) {
      return IoError("the disk is gone");
    }
    stored += count;
    return {};
  }

  std::vector<std::string> changes_;
};

// Runs a server on a free port for the lifetime of the object.
class RunningServer {
 public:
  explicit RunningServer(Front::Options options = {}, std::vector<AccessKey> keys = {}) {
    EXPECT_TRUE(server_.Listen("127.0.0.1:0").ok());
    front_.emplace(server_, store.backend(), SignatureVerifier(std::move(keys)), FaultInjector(),
                   options);
    thread_ = std::thread([this] { server_.Run(*front_); });
  }
  ~RunningServer() { Stop(); }
  RunningServer(const RunningServer&) = delete;
  RunningServer& operator=(const RunningServer&) = delete;

  void Stop() {
    if (thread_.joinable()) {
      server_.Stop();
      thread_.join();
    }
  }
  int port() const { return std::stoi(server_.address().substr(server_.address().rfind(':') + 1)); }

  FakeStore store;

 private:
  http::HttpServer server_;
  std::optional<Front> front_;
  std::thread thread_;
};

class Client {
 public:
  explicit Client(const RunningServer& running) : socket_(socket(AF_INET, SOCK_STREAM, 0)) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(static_cast<std::uint16_t>(running.port()));
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    EXPECT_EQ(connect(socket_, reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
    const timeval most{30, 0};
    setsockopt(socket_, SOL_SOCKET, SO_RCVTIMEO, &most, sizeof most);
  }
  ~Client() { close(socket_); }
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  void Send(const std::string& text) {
    ASSERT_EQ(send(socket_, text.data(), text.size(), MSG_NOSIGNAL),
              static_cast<ssize_t>(text.size()));
  }
  // Returns the head and body of the next response, or an empty string if the connection has
  // closed.
  std::string Receive() {
    for (;;) {
      const std::size_t head = in_.find("\r\n\r\n");
      if (head != std::string::npos) {
        const std::size_t field = in_.find("Content-Length: ");
        const std::size_t length = field > head ? 0 : std::stoul(in_.substr(field + 16));
        if (in_.size() >= head + 4 + length) {
          const std::string response = in_.substr(0, head + 4 + length);
          in_.erase(0, response.size());
          return response;
        }
      }
      std::array<char, 4096> bytes{};
      const ssize_t got = recv(socket_, bytes.data(), bytes.size(), 0);
      if (got <= 0) {
        return {};
      }
      in_.append(bytes.data(), static_cast<std::size_t>(got));
    }
  }
  std::string RoundTrip(const std::string& text) {
    Send(text);
    return Receive();
  }

 private:
  const int socket_;
  std::string in_;
};

std::string Request(const std::string& operation, const std::string& body = "{}") {
  return "POST / HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/x-amz-json-1.0\r\n"
         "X-Amz-Target: DynamoDB_20120810." +
         operation +
         "\r\nX-Amz-Date: 20261222T110000Z\r\n"
         "Authorization: AWS4-HMAC-SHA256 Credential=a/b/c/d/e, SignedHeaders=host, Signature=f\r\n"
         "Content-Length: " +
         std::to_string(body.size()) + "\r\n\r\n" + body;
}
std::string Admin(const std::string& method, const std::string& path, const std::string& body = {},
                  const std::string& fields = {}) {
  return method + " /admin/" + path + " HTTP/1.1\r\nHost: localhost\r\n" + fields +
         (body.empty() ? "" : "Content-Type: application/json\r\n") +
         "Content-Length: " + std::to_string(body.size()) + "\r\n\r\n" + body;
}

MATCHER_P(HasStatus, status, "") {
  return arg.starts_with("HTTP/1.1 " + std::to_string(status) + " ");
}

TEST(Front, RespondsAfterTheCommit) {
  RunningServer running;
  Client client(running);
  EXPECT_THAT(client.RoundTrip(Request("PutItem")), AllOf(HasStatus(200), EndsWith("\r\n\r\n{}")));
  EXPECT_EQ(running.store.stored, 1U);
  EXPECT_THAT(client.RoundTrip(Request("GetItem")), EndsWith("\r\n\r\n1"));
  EXPECT_EQ(running.store.commits, 1);
}

TEST(Front, PipelinedResponsesAreInOrder) {
  RunningServer running;
  Client client(running);
  std::string requests;
  for (int i = 0; i < 100; ++i) {
    requests += Request("PutItem") + Request("GetItem");
  }
  client.Send(requests);
  for (int i = 1; i <= 100; ++i) {
    EXPECT_THAT(client.Receive(), EndsWith("{}"));
    EXPECT_THAT(client.Receive(), EndsWith("\r\n\r\n" + std::to_string(i)));
  }
}

TEST(Front, ManyClientsShareCommits) {
  RunningServer running;
  constexpr int kClients = 64;
  constexpr int kRounds = 50;
  std::vector<std::unique_ptr<Client>> clients;
  for (int i = 0; i < kClients; ++i) {
    clients.push_back(std::make_unique<Client>(running));
  }
  for (int round = 0; round < kRounds; ++round) {
    for (const auto& client : clients) {
      client->Send(Request("PutItem"));
    }
    for (const auto& client : clients) {
      ASSERT_THAT(client->Receive(), HasStatus(200));
    }
  }
  EXPECT_EQ(running.store.stored, kClients * kRounds);
  EXPECT_LE(running.store.commits, kClients * kRounds);
}

TEST(Front, AFailedCommitFailsTheWritesAndNothingElse) {
  RunningServer running;
  running.store.fails = true;
  Client client(running);
  EXPECT_THAT(client.RoundTrip(Request("PutItem")),
              AllOf(HasStatus(500), HasSubstr("InternalServerError")));
  EXPECT_THAT(client.RoundTrip(Request("GetItem")), HasStatus(200));
  running.store.fails = false;
  EXPECT_THAT(client.RoundTrip(Request("PutItem")), HasStatus(200));
}

TEST(Front, RespondsToAStreamFaultAfterItsCommit) {
  RunningServer running;
  Client admin(running);
  EXPECT_THAT(admin.RoundTrip(Admin("POST", "streams/trim")), HasStatus(200));
  EXPECT_EQ(running.store.stored, 1U);
  running.store.fails = true;
  EXPECT_THAT(admin.RoundTrip(Admin("POST", "streams/split")), HasStatus(500));
}

TEST(Front, ClockStopsBeforeItOverflows) {
  RunningServer running;
  Client admin(running);
  std::string response;
  for (int i = 0; i < 60; ++i) {
    response = admin.RoundTrip(Admin("POST", "clock", R"({"advance":"35000h"})"));
  }
  EXPECT_THAT(response, HasStatus(409));
  EXPECT_THAT(admin.RoundTrip(Admin("GET", "status")), HasSubstr(R"("time":"219)"));
}

TEST(Front, BulkReadsDoNotBlockOtherClients) {
  RunningServer running;
  Client reader(running);
  Client writer(running);
  reader.Send(Request("Scan") + Request("PutItem"));
  EXPECT_THAT(writer.RoundTrip(Request("PutItem")), HasStatus(200));
  EXPECT_EQ(running.store.stored, 1U);  // A request that is pipelined behind the scan waits for it.
  running.store.scans_may_end.set_value();
  EXPECT_THAT(reader.Receive(), HasStatus(200));
  EXPECT_THAT(reader.Receive(), HasStatus(200));
}

TEST(Front, KeepsServingAfterBadRequests) {
  RunningServer running;
  const std::string too_long = std::to_string(http::RequestReader::kBodyMax + 1);
  const std::vector<std::pair<std::string, int>> cases = {
      {"nonsense\r\n\r\n", 400},
      {"GET /" + std::string(20'000, 'x') + " HTTP/1.1\r\n\r\n", 400},
      {"POST / HTTP/1.1\r\nContent-Length: " + too_long + "\r\n\r\n", 413},
      {"PUT / HTTP/1.1\r\n\r\n", 404},
  };
  for (const auto& [request, status] : cases) {
    Client client(running);
    EXPECT_THAT(client.RoundTrip(request), HasStatus(status)) << request.substr(0, 50);
  }
  Client client(running);
  client.Send("POST / HTTP/1.1\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\n");
  EXPECT_THAT(client.Receive(), HasStatus(100));
  EXPECT_THAT(client.RoundTrip("{}"), HasStatus(404));
}

TEST(Front, InjectsFaults) {
  RunningServer running;
  Client admin(running);
  const auto after = [&](const std::string& rule, const std::string& operation) {
    EXPECT_THAT(admin.RoundTrip(Admin("DELETE", "faults")), HasStatus(200));
    EXPECT_THAT(admin.RoundTrip(Admin("POST", "faults", R"({"rule":")" + rule + R"("})")),
                HasStatus(200));
    return Client(running).RoundTrip(Request(operation, R"({"TransactItems":[1,2]})"));
  };
  EXPECT_THAT(after("conflict", "PutItem"), HasSubstr("TransactionConflictException"));
  EXPECT_THAT(after("conflict", "TransactWriteItems"),
              AllOf(HasSubstr("specific reasons [TransactionConflict, None]"),
                    HasSubstr(R"({"Code":"None"}])")));
  EXPECT_THAT(after("in-progress", "TransactWriteItems"),
              HasSubstr("TransactionInProgressException"));
  EXPECT_THAT(after("throttle", "GetItem"), HasSubstr("ProvisionedThroughputExceededException"));
  EXPECT_THAT(after("delay=1ms", "GetItem"), HasStatus(200));
  EXPECT_EQ(after("drop", "PutItem"), "");
  EXPECT_THAT(after("error", "PutItem"), HasStatus(500));
  EXPECT_EQ(running.store.stored, 0U);
  EXPECT_EQ(after("drop-after", "PutItem"), "");
  EXPECT_THAT(after("error-after", "PutItem"), HasStatus(500));
  EXPECT_EQ(running.store.stored, 2U);
  EXPECT_THAT(admin.RoundTrip(Admin("GET", "faults")),
              HasSubstr(R"("rule":"error-after","seen":1,"acted":1)"));
  EXPECT_THAT(admin.RoundTrip(Admin("POST", "faults", R"({"rule":"drp"})")),
              AllOf(HasStatus(400), HasSubstr("did you mean drop?")));
  EXPECT_THAT(admin.RoundTrip(Admin("DELETE", "faults/77")), HasStatus(404));
}

TEST(Front, AHeldTransactionWaitsForItsRelease) {
  RunningServer running;
  Client admin(running);
  ASSERT_THAT(admin.RoundTrip(Admin("POST", "faults", R"({"rule":"hold times=1"})")),
              HasStatus(200));
  Client client(running);
  client.Send(Request("TransactWriteItems"));
  std::string held;
  for (int i = 0; i < 10'000 && held.find(R"({"id":1,)") == std::string::npos; ++i) {
    held = admin.RoundTrip(Admin("GET", "held"));
  }
  EXPECT_THAT(held, HasSubstr(R"({"id":1,)"));
  EXPECT_EQ(running.store.stored, 0U);
  EXPECT_THAT(admin.RoundTrip(Admin("POST", "held/release", R"({"id":2})")), HasStatus(404));
  EXPECT_THAT(admin.RoundTrip(Admin("POST", "held/release")), HasSubstr(R"({"released":1})"));
  EXPECT_THAT(client.Receive(), HasStatus(200));
  EXPECT_EQ(running.store.stored, 1U);
}

TEST(Front, AdvancingTheClockRunsMaintenance) {
  RunningServer running;
  Client admin(running);
  EXPECT_THAT(admin.RoundTrip(Admin("POST", "clock", R"({"advance":"soon"})")), HasStatus(400));
  const int before = running.store.maintenance_runs;
  const WallTime until = running.store.maintenance_until;
  EXPECT_THAT(admin.RoundTrip(Admin("POST", "clock", R"({"advance":"48h"})")), HasStatus(200));
  EXPECT_GT(running.store.maintenance_runs, before);
  EXPECT_GE(running.store.maintenance_until.load() - until, std::chrono::hours(48));
}

TEST(Front, AdminApiRequiresAuthorization) {
  RunningServer running({.may_reset = true}, {{"id", "secret"}});
  Client admin(running);
  EXPECT_THAT(admin.RoundTrip(Admin("GET", "status")), HasStatus(401));
  EXPECT_THAT(admin.RoundTrip(Admin("GET", "status", "", "Authorization: Bearer wrong\r\n")),
              HasStatus(401));
  const std::string key = "Authorization: Bearer secret\r\n";
  EXPECT_THAT(admin.RoundTrip(Admin("GET", "status", "", key)), HasStatus(200));
  EXPECT_THAT(admin.RoundTrip(Admin("POST", "reset", "", key + "Origin: http://h\r\n")),
              HasStatus(403));
  EXPECT_THAT(admin.RoundTrip(Admin("POST", "reset", "", key)), HasStatus(200));
  EXPECT_THAT(admin.RoundTrip(Admin("GET", "reset", "", key)), HasStatus(405));
  EXPECT_THAT(admin.RoundTrip(Admin("GET", "other", "", key)), HasStatus(404));
  EXPECT_THAT(
      admin.RoundTrip("POST /admin/faults HTTP/1.1\r\n" + key + "Content-Length: 2\r\n\r\n{}"),
      HasStatus(415));
}

TEST(Front, ServesBackupAndMetricsButGuardsReset) {
  RunningServer running;
  Client client(running);
  EXPECT_THAT(client.RoundTrip(Admin("POST", "backup", R"({"folder":"/copy"})")),
              AllOf(HasStatus(200), HasSubstr(R"({"folder":"/copy"})")));
  EXPECT_THAT(client.RoundTrip(Admin("POST", "backup", R"({"folder":"/full"})")),
              AllOf(HasStatus(409), HasSubstr("no space")));
  EXPECT_THAT(client.RoundTrip(Admin("POST", "backup")), HasStatus(400));
  EXPECT_THAT(client.RoundTrip(Admin("POST", "reset")),
              AllOf(HasStatus(403), HasSubstr("--memory")));
  client.RoundTrip(Request("PutItem"));
  EXPECT_THAT(client.RoundTrip(Admin("GET", "metrics")),
              AllOf(HasSubstr("requests_total{operation=\"PutItem\",error=\"\"} 1\n"),
                    HasSubstr("commit_seconds_count 1\n"), HasSubstr("connections 1\n"),
                    HasSubstr("disk_bytes 7\n")));
}

TEST(Front, StopsAfterPendingRequestsComplete) {
  RunningServer running;
  Client idle(running);
  Client reader(running);
  EXPECT_THAT(idle.RoundTrip(Request("GetItem")), HasStatus(200));
  reader.Send(Request("Scan"));
  EXPECT_THAT(Client(running).RoundTrip(Request("PutItem")), HasStatus(200));
  std::thread stop([&] { running.Stop(); });
  EXPECT_EQ(idle.Receive(), "");
  running.store.scans_may_end.set_value();
  EXPECT_THAT(reader.Receive(), AllOf(HasStatus(200), HasSubstr("Connection: close")));
  EXPECT_EQ(reader.Receive(), "");
  stop.join();
}

}  // namespace
}  // namespace holdfast::dynamodb_server

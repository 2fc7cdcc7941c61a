// Tests which endpoint the client uses, against a server that answers when the test tells it to.
#include "service/replication/etcd/client.h"

#include <array>
#include <future>
#include <memory>
#include <string>
#include <vector>

#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>

#include "common/process/free_port.h"
#include "etcdserverpb/rpc.grpc.pb.h"

namespace holdfast::etcd {
namespace {

// It holds a transaction that has a guard until Release is called, and then fails it.
class HoldingMember : public etcdserverpb::KV::Service {
 public:
  grpc::Status Txn(grpc::ServerContext* /*context*/, const etcdserverpb::TxnRequest* request,
                   etcdserverpb::TxnResponse* /*response*/) override {
    if (request->compare().empty()) {
      return grpc::Status::OK;
    }
    released_.get_future().wait();
    return {grpc::StatusCode::UNAVAILABLE, "the request was lost"};
  }
  void Release() { released_.set_value(); }

 private:
  std::promise<void> released_;
};

// The first endpoint is the member, and nothing listens at the second.
class EtcdClientTest : public testing::Test {
 protected:
  void SetUp() override {
    const Result<std::vector<int>> ports = bench::FreePorts(2);
    ASSERT_TRUE(ports.ok());
    ClientOptions options;
    for (const int port : *ports) {
      options.endpoints.push_back("127.0.0.1:" + std::to_string(port));
    }
    server_ = grpc::ServerBuilder()
                  .AddListeningPort(options.endpoints[0], grpc::InsecureServerCredentials())
                  .RegisterService(&member_)
                  .BuildAndStart();
    ASSERT_NE(server_, nullptr);
    Client::Handlers handlers;
    handlers.on_answer = [this](std::uint64_t id, wire::Answer&& answer) {
      succeeded_.at(id).set_value(std::holds_alternative<wire::TxnResult>(answer));
    };
    client_ = std::move(*Client::Create(options, queue_, std::move(handlers)));
  }

  void SendHeld() { client_->Send(0, {{{"key", wire::Guard::Of::kCreated, 0}}, {}, {}}, kTimeout); }
  void FailHeld() {
    member_.Release();
    EXPECT_FALSE(succeeded_[0].get_future().get());
  }
  bool Succeeds(std::uint64_t id) {
    client_->Send(id, {}, kTimeout);
    return succeeded_.at(id).get_future().get();
  }

 private:
  static constexpr Duration kTimeout = Seconds(30);

  HoldingMember member_;
  std::unique_ptr<grpc::Server> server_;
  std::array<std::promise<bool>, 3> succeeded_;
  rpc::Queue queue_;
  std::unique_ptr<Client> client_;
};

TEST_F(EtcdClientTest, MovesToTheNextEndpointAfterAFailure) {
  SendHeld();
  FailHeld();
  EXPECT_FALSE(Succeeds(1));
  EXPECT_TRUE(Succeeds(2));
}

TEST_F(EtcdClientTest, StaysWithAnEndpointThatHasAnsweredALaterRequest) {
  SendHeld();
  EXPECT_TRUE(Succeeds(1));
  FailHeld();
  EXPECT_TRUE(Succeeds(2));
}

}  // namespace
}  // namespace holdfast::etcd

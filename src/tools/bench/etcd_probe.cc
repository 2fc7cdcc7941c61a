#include "tools/bench/etcd_probe.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <memory>
#include <thread>

#include <grpcpp/grpcpp.h>

#include "common/base/check.h"
#include "etcdserverpb/rpc.grpc.pb.h"
#include "tools/bench/channel.h"

namespace holdfast::bench {
namespace {

constexpr Duration kWriteInterval = Millis(50);
constexpr Duration kWriteTimeout = Seconds(2);

class Probe {
 public:
  Probe(const std::vector<std::string>& endpoints, const tls::TlsFiles& files) {
    for (const std::string& endpoint : endpoints) {
      stubs_.push_back(etcdserverpb::KV::NewStub(MakeChannel(endpoint, 0, files)));
    }
    request_.add_success()->mutable_request_put()->set_key("/probe");
  }

  void Send(LoadTime due) {
    if (!writes_.empty() && !writes_.back().committed.has_value()) {
      current_ = (current_ + 1) % stubs_.size();
    }
    PendingWrite& pending = pending_[writes_.size()];
    pending.number = writes_.size();
    writes_.push_back({due, {}});
    pending.context.set_deadline(std::chrono::system_clock::now() + kWriteTimeout);
    pending.reader = stubs_[current_]->AsyncTxn(&pending.context, request_, &queue_);
    pending.reader->Finish(&pending.response, &pending.status, &pending);
  }

  // Returns at `end`, or earlier once all writes have ended.
  void CollectResults(LoadTime end) {
    const auto deadline = std::chrono::system_clock::now() + (end - LoadClock::now());
    void* tag = nullptr;
    bool ok = false;
    while (!pending_.empty() &&
           queue_.AsyncNext(&tag, &ok, deadline) == grpc::CompletionQueue::GOT_EVENT) {
      const auto& pending = *static_cast<const PendingWrite*>(tag);
      const std::size_t number = pending.number;
      if (pending.status.ok()) {
        writes_[number].committed = LoadClock::now();
      }
      pending_.erase(number);
    }
  }

  const std::vector<ProbeWrite>& writes() const { return writes_; }

 private:
  struct PendingWrite {
    std::size_t number = 0;
    grpc::ClientContext context;
    std::unique_ptr<grpc::ClientAsyncResponseReader<etcdserverpb::TxnResponse>> reader;
    etcdserverpb::TxnResponse response;
    grpc::Status status;
  };

  grpc::CompletionQueue queue_;
  std::vector<std::unique_ptr<etcdserverpb::KV::Stub>> stubs_;
  std::size_t current_ = 0;
  etcdserverpb::TxnRequest request_;
  std::vector<ProbeWrite> writes_;
  std::map<std::size_t, PendingWrite> pending_;  // The key is the position in `writes_`.
};

}  // namespace

LatencySummary SummarizeProbe(const std::vector<ProbeWrite>& writes) {
  Histogram latencies;
  LoadTime first_commit = LoadTime::max();
  for (auto write = writes.rbegin(); write != writes.rend(); ++write) {
    first_commit = std::min(first_commit, write->committed.value_or(LoadTime::max()));
    if (first_commit != LoadTime::max()) {
      latencies.Record(first_commit - write->due);
    }
  }
  return Summarize(latencies);
}

LatencySummary ProbeEtcd(const std::vector<std::string>& endpoints, const tls::TlsFiles& files,
                         const std::stop_token& stop) {
  HF_CHECK(!endpoints.empty(), "the probe has an endpoint");
  Probe probe(endpoints, files);
  for (LoadTime due = LoadClock::now(); !stop.stop_requested(); due += kWriteInterval) {
    probe.Send(due);
    probe.CollectResults(due + kWriteInterval);
    std::this_thread::sleep_until(due + kWriteInterval);
  }
  // Every write ends at its own timeout, long before this limit.
  probe.CollectResults(LoadClock::now() + 30 * kWriteTimeout);
  return SummarizeProbe(probe.writes());
}

}  // namespace holdfast::bench

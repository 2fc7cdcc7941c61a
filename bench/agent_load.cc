// Sends rate limit requests to `holdfast agent` over Envoy's protocol at a fixed rate, whether or
// not responses arrive. Latency is measured from the moment at which a request was due.
//
//   agent_load HOST:PORT RATE SECONDS DOMAIN KEY=VALUE
#include <charconv>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include <fmt/format.h>
#include <grpcpp/grpcpp.h>

#include "envoy/service/ratelimit/v3/rls.grpc.pb.h"
#include "tools/bench/channel.h"
#include "tools/bench/grpc_link.h"
#include "tools/bench/pacer.h"
#include "tools/bench/schedule.h"
#include "tools/load/histogram.h"

namespace holdfast::bench {
namespace {

namespace rls = ::envoy::service::ratelimit::v3;

// Envoy opens one connection for each of its worker threads.
constexpr int kConnections = 4;
constexpr std::chrono::milliseconds kWarmUp{500};
constexpr std::chrono::seconds kCallTime{2};

struct Counts {
  std::uint64_t ok = 0;
  std::uint64_t over_limit = 0;
  std::uint64_t failed = 0;
};

struct Call {
  LoadTime due;
  grpc::ClientContext context;
  rls::RateLimitResponse response;
  grpc::Status status;
  std::unique_ptr<grpc::ClientAsyncResponseReader<rls::RateLimitResponse>> reader;
  QueueEvent done;
};

class Load {
 public:
  Load(const std::string& address, const rls::RateLimitRequest& request) : request_(request) {
    for (int number = 0; number < kConnections; ++number) {
      channels_.push_back(MakeChannel(address, number));
      stubs_.push_back(rls::RateLimitService::NewStub(channels_.back()));
    }
  }

  Status Connect(const std::string& address) {
    for (const auto& channel : channels_) {
      const Status connected =
          WaitConnected(*channel, address, LoadClock::now() + std::chrono::seconds(5));
      if (!connected.ok()) {
        return connected;
      }
    }
    return {};
  }

  void Run(double rate, std::chrono::seconds duration) {
    const LoadTime begin = LoadClock::now();
    measure_from_ = begin + kWarmUp;
    const LoadTime end = measure_from_ + duration;
    Schedule schedule(begin, rate);
    Pacer pacer(&queue_, begin, std::chrono::microseconds(250));
    void* tag = nullptr;
    bool ok = false;
    while (queue_.Next(&tag, &ok)) {
      (*static_cast<QueueEvent*>(tag))(ok);
      const LoadTime now = LoadClock::now();
      while (now < end && schedule.Due(now)) {
        Begin(schedule.Take(now));
      }
      if (now >= end && open_ == 0) {
        break;
      }
    }
    pacer.Stop();
    queue_.Shutdown();
    while (queue_.Next(&tag, &ok)) {
    }
  }

  const Counts& counts() const { return counts_; }
  const Histogram& latencies() const { return latencies_; }

 private:
  void Begin(LoadTime due) {
    auto* const call = new Call;
    call->due = due;
    call->context.set_deadline(std::chrono::system_clock::now() + kCallTime);
    call->done = [this, call](bool /*ok*/) { End(std::unique_ptr<Call>(call)); };
    call->reader =
        stubs_[begun_++ % stubs_.size()]->AsyncShouldRateLimit(&call->context, request_, &queue_);
    call->reader->Finish(&call->response, &call->status, &call->done);
    ++open_;
  }

  void End(std::unique_ptr<Call> call) {
    --open_;
    if (call->due < measure_from_) {
      return;
    }
    latencies_.Record(LoadClock::now() - call->due);
    if (!call->status.ok()) {
      ++counts_.failed;
    } else if (call->response.overall_code() == rls::RateLimitResponse::OK) {
      ++counts_.ok;
    } else {
      ++counts_.over_limit;
    }
  }

  const rls::RateLimitRequest request_;
  grpc::CompletionQueue queue_;
  std::vector<std::shared_ptr<grpc::Channel>> channels_;
  std::vector<std::unique_ptr<rls::RateLimitService::Stub>> stubs_;
  LoadTime measure_from_;
  std::uint64_t begun_ = 0;
  std::uint64_t open_ = 0;
  Counts counts_;
  Histogram latencies_;
};

bool ReadNumber(std::string_view text, int& number) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  return error == std::errc() && end == text.data() + text.size() && number > 0;
}

int Main(const std::vector<std::string>& words) {
  int rate = 0;
  int seconds = 0;
  if (words.size() != 6 || !ReadNumber(words[2], rate) || !ReadNumber(words[3], seconds) ||
      words[5].find('=') == std::string::npos) {
    fmt::print(stderr, "usage: agent_load HOST:PORT RATE SECONDS DOMAIN KEY=VALUE\n");
    return 64;
  }
  rls::RateLimitRequest request;
  request.set_domain(words[4]);
  auto& entry = *request.add_descriptors()->add_entries();
  entry.set_key(words[5].substr(0, words[5].find('=')));
  entry.set_value(words[5].substr(words[5].find('=') + 1));

  Load load(words[1], request);
  if (const Status connected = load.Connect(words[1]); !connected.ok()) {
    fmt::print(stderr, "{}\n", connected.error().message);
    return 69;
  }
  load.Run(rate, std::chrono::seconds(seconds));
  const LatencySummary summary = Summarize(load.latencies());
  const Counts& counts = load.counts();
  fmt::print("{:.0f}/s: {} ok, {} over the limit, {} failed\n",
             static_cast<double>(summary.count) / seconds, counts.ok, counts.over_limit,
             counts.failed);
  fmt::print("p50 {:.2f} ms, p99 {:.2f} ms, p99.9 {:.2f} ms, max {:.2f} ms\n", summary.p50_ms,
             summary.p99_ms, summary.p999_ms, summary.max_ms);
  return counts.failed == 0 ? 0 : 1;
}

}  // namespace
}  // namespace holdfast::bench

int main(int argc, char** argv) {
  return holdfast::bench::Main({argv, argv + argc});
}

#include "tools/bench/pair_load.h"

#include <memory>
#include <utility>

#include <fmt/core.h>

#include "common/base/id.h"
#include "common/base/status_macros.h"
#include "tools/bench/dialer.h"
#include "tools/load/closed_loop.h"

namespace holdfast::bench {
namespace {

class PairClient final : public LoadClient {
 public:
  PairClient(std::string key, std::string_view endpoint, Dialect& dialect)
      : worker_{std::move(key), ToHex(RandomId()), endpoint}, dialect_(dialect) {}

  void BeginOperation(LoadTime now) override {
    ++worker_.turn;
    worker_.releasing = false;
    pair_from_ = now;
  }

  void AppendRequest(std::string& out) override {
    if (worker_.releasing) {
      dialect_.AppendRelease(worker_, out);
    } else {
      dialect_.AppendAcquire(worker_, out);
    }
  }

  Result<Progress> TakeResponse(std::string_view& in, Recorder& recorder, LoadTime now) override {
    const std::optional<PairResponse> response = dialect_.TakeResponse(worker_, in);
    if (!response.has_value()) {
      return Progress::kIncomplete;
    }
    switch (response->kind) {
      case PairResponse::Kind::kFatal:
        return *response->error;
      case PairResponse::Kind::kFailure:
        recorder.Failed(response->name, now);
        return recorder.Over(now) ? Progress::kOperationDone : Progress::kNextRequest;
      case PairResponse::Kind::kRefusal:
        recorder.Refused(response->name, now);
        return Progress::kOperationDone;
      case PairResponse::Kind::kSuccess:
        break;
    }
    if (worker_.releasing) {
      recorder.Operation(Verb::kRelease, release_from_, now);
      recorder.Pair(pair_from_, now);
      return Progress::kOperationDone;
    }
    recorder.Operation(Verb::kAcquire, pair_from_, now);
    worker_.releasing = true;
    release_from_ = now;
    return Progress::kNextRequest;
  }

 private:
  PairWorker worker_;
  Dialect& dialect_;
  LoadTime pair_from_;
  LoadTime release_from_;
};

}  // namespace

Result<PairLoadResult> RunPairLoad(const PairLoadOptions& options, Dialect& dialect) {
  HF_ASSIGN_OR_RETURN(const Dialer dialer, Dialer::Create(options.tls));
  ClosedLoop loop;
  for (int i = 0; i < options.connections; ++i) {
    const std::string& endpoint =
        options.endpoints[static_cast<std::size_t>(i) % options.endpoints.size()];
    HF_ASSIGN_OR_RETURN(ClientSocket socket, dialer.Dial(endpoint, options.connect_timeout));
    loop.AddConnection(std::move(socket));
    for (int j = 0; j < options.outstanding; ++j) {
      std::string key = fmt::format("{}/{}", options.prefix, i * options.outstanding + j);
      loop.AddClient(std::make_unique<PairClient>(std::move(key), endpoint, dialect));
    }
    HF_RETURN_IF_ERROR(loop.KeepConnectionsOpen());
  }
  HF_ASSIGN_OR_RETURN(LoadResult load, loop.Measure(options.recorder, ClosedLoop::Ending::kDrain));
  return PairLoadResult{std::move(load), loop.unanswered()};
}

}  // namespace holdfast::bench

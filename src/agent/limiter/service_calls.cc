// Converts takes to and from protobuf, and carries out the exchanges that need several calls.
#include "agent/limiter/service_calls.h"

#include <memory>
#include <optional>

#include "client/library/wire.h"
#include "common/base/errors.h"
#include "holdfast/v1/central_quota.pb.h"
#include "service/api/central_quota.h"
#include "service/api/fields.h"

namespace holdfast::agent {
namespace {

Result<PoolLookup> LookupFromError(Error error) {
  if (error.code == ErrorCode::kPermissionDenied) {
    return PoolLookup{};
  }
  return error;
}

// A global cluster gets a namespace with its first pool.
Result<PoolLookup> ReadLeasedLookup(const Result<std::string>& body) {
  if (!body.ok()) {
    return body.error().code == ErrorCode::kNotFound ? PoolLookup{} : LookupFromError(body.error());
  }
  const Result<client::Pool> pool = client::DecodeDescribePool(*body);
  if (!pool.ok()) {
    return LookupFromError(pool.error());
  }
  // A deleted pool remains, with a rate of 0, until its last lease has ended.
  if (!pool->exists || pool->spec.limit.rate == 0) {
    return PoolLookup{};
  }
  return PoolLookup{PoolLookup::Kind::kLeased, {.shadow = pool->spec.shadow}};
}

Result<PoolLookup> ReadCentralLookup(const Result<std::string>& body) {
  if (!body.ok()) {
    return LookupFromError(body.error());
  }
  v1::CentralPool pool;
  if (!pool.ParseFromString(*body)) {
    return InternalError("the description of a central pool cannot be read");
  }
  if (!pool.exists()) {
    return PoolLookup{};
  }
  const Result<core::LimitSpec> spec = api::ReadLimitSpec(pool.spec());
  return spec.ok() ? Result<PoolLookup>({PoolLookup::Kind::kCentral, *spec}) : spec.error();
}

// Combines the two responses of a lookup. The first one that finds the pool ends it.
class LookupJoin {
 public:
  explicit LookupJoin(std::function<void(const Result<PoolLookup>&)> done)
      : done_(std::move(done)) {}

  void Add(const Result<PoolLookup>& part) {
    const bool is_found = part.ok() && part->kind != PoolLookup::Kind::kMissing;
    if (!is_found && !first_.has_value()) {
      first_ = part;
    } else if (done_) {
      std::exchange(done_, nullptr)(is_found || first_->ok() ? part : *first_);
    }
  }

 private:
  std::function<void(const Result<PoolLookup>&)> done_;
  std::optional<Result<PoolLookup>> first_;
};

}  // namespace

client::RawRequest EncodeTakeCommand(const std::string& name_space,
                                     const std::vector<core::TakeLine>& lines) {
  google::protobuf::Arena arena;
  auto& request = *v1::TakeRequest::default_instance().New(&arena);
  request.set_namespace_(name_space);
  for (const core::TakeLine& line : lines) {
    v1::TakeRequest::Price& price = *request.add_prices();
    price.set_pool(line.pool);
    price.set_key(line.key);
    price.set_cost(line.cost);
    price.set_action(static_cast<v1::TakeRequest::Action>(line.action));
    price.set_group(line.group);
    if (line.definition.has_value()) {
      api::WriteLimitSpec(*line.definition, *price.mutable_definition());
    }
    price.set_is_override(line.is_override);
    if (line.wait != Duration{}) {
      api::WriteDuration(line.wait, *price.mutable_wait());
    }
    if (line.window.has_value()) {
      price.set_window(*line.window);
    }
  }
  return {"/holdfast.v1.CentralQuota/Take", request.SerializeAsString()};
}

Result<TakeResponse> DecodeTakeResponse(std::string_view body,
                                        const std::vector<core::TakeLine>& lines) {
  const auto unreadable = [] {
    return UnknownOutcomeError("the response to a take cannot be read");
  };
  google::protobuf::Arena arena;
  auto& message = *v1::TakeResponse::default_instance().New(&arena);
  if (!message.ParseFromArray(body.data(), static_cast<int>(body.size())) ||
      static_cast<std::size_t>(message.results_size()) != lines.size()) {
    return unreadable();
  }
  TakeResponse response;
  for (const auto& [pool, definition] : message.pools()) {
    const Result<core::LimitSpec> spec = api::ReadLimitSpec(definition);
    if (!spec.ok()) {
      return unreadable();
    }
    response.definitions.emplace(pool, *spec);
  }
  response.results.reserve(lines.size());
  for (std::size_t i = 0; i < lines.size(); ++i) {
    const v1::TakeResult& wire = message.results(static_cast<int>(i));
    core::TakeResult& result = response.results.emplace_back(api::ReadTakeResult(wire));
    const auto definition = response.definitions.find(lines[i].pool);
    if (definition == response.definitions.end()) {
      continue;
    }
    if (!wire.has_limit()) {
      result.spec = definition->second;
    } else if (result.spec.IsZero() && !result.spec.per_key) {
      // Release 0.4.0 reports one token in the definition of a pool with a limit of 0. Without keys
      // there are no plans, so the limit must be the pool's own.
      definition->second = result.spec;
    }
  }
  return response;
}

void LookUpPool(const ServiceCaller& call_for_leased, const ServiceCaller& call,
                const std::string& name_space, const std::string& pool,
                std::function<void(const Result<PoolLookup>&)> done) {
  const auto join = std::make_shared<LookupJoin>(std::move(done));
  call_for_leased(client::EncodeDescribePool(name_space, pool), client::Repeat::kRead,
                  [join](const Result<std::string>& body) { join->Add(ReadLeasedLookup(body)); });
  v1::DescribeCentralPoolRequest request;
  request.set_namespace_(name_space);
  request.set_pool(pool);
  call({"/holdfast.v1.CentralQuota/DescribeCentralPool", request.SerializeAsString()},
       client::Repeat::kRead,
       [join](const Result<std::string>& body) { join->Add(ReadCentralLookup(body)); });
}

}  // namespace holdfast::agent

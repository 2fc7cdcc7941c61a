#include "orders/server/backend.h"

#include <filesystem>

#include <boost/asio/post.hpp>
#include <boost/asio/thread_pool.hpp>
#include <zlib.h>

#include "common/base/utf8.h"
#include "common/net/descriptors.h"
#include "dynamodb/keyspace/rocks_keyspace.h"
#include "orders/aws/credentials.h"
#include "orders/aws/profile.h"

namespace holdfast::orders {
namespace {

class OnDisk final : public Backend {
 public:
  OnDisk(Loop& loop, std::unique_ptr<keyspace::Keyspace> keyspace,
         std::unique_ptr<items::Store> items, const std::string& prefix)
      : loop_(loop),
        keyspace_(std::move(keyspace)),
        items_(std::move(items)),
        store_(*items_, loop, prefix,
               [this](std::function<Status()> commit) { return Begin(std::move(commit)); }) {
    loop_.CommitEachTurn(&store_);
  }
  ~OnDisk() override { loop_.CommitEachTurn(nullptr); }

  Store& store() override { return store_; }
  Wire& wire() override { return store_; }

 private:
  std::future<Status> Begin(std::function<Status()> commit) {
    std::packaged_task<Status()> task(std::move(commit));
    std::future<Status> result = task.get_future();
    boost::asio::post(writer_, [this, task = std::move(task)]() mutable {
      task();
      loop_.server().Post([] {});
    });
    return result;
  }

  Loop& loop_;
  const std::unique_ptr<keyspace::Keyspace> keyspace_;
  const std::unique_ptr<items::Store> items_;
  EmbeddedStore store_;
  boost::asio::thread_pool writer_{1};  // last, so that it ends first
};

class OnDynamoDb final : public Backend, public Wire {
 public:
  OnDynamoDb(Loop& loop, const Config& config, aws::Place place, aws::Search search,
             aws::Credentials first)
      : loop_(loop),
        place_(std::move(place)),
        timeout_(config.store_timeout),
        credentials_(std::move(search), std::move(first)),
        store_(*this, config.tables) {}

  Store& store() override { return store_; }
  Wire& wire() override { return *this; }

  Task<WireReply> Call(WireRequest request) override {
    const Result<aws::Credentials> keys = credentials_.Get();
    if (!keys.ok()) {
      co_return WireReply{WireReply::kNotSent, keys.error().message};
    }
    fetch::Response response = co_await loop_.Fetch(Signed(std::move(request), *keys));
    WireReply reply = Checked(std::move(response));
    if (reply.status != 200 && AnswerOf(reply, false).verdict == Verdict::kRejected) {
      credentials_.Doubt();
    }
    co_return reply;
  }

 private:
  fetch::Request Signed(WireRequest&& call, const aws::Credentials& keys) const {
    fetch::Request request{.method = "POST",
                           .url = place_.endpoint,
                           .fields = {"Content-Type: application/x-amz-json-1.0",
                                      "X-Amz-Target: DynamoDB_20120810." + call.operation},
                           .body = std::move(call.body),
                           .timeout = timeout_,
                           .trust = {.ca = place_.ca_bundle},
                           .signature = {place_.region + ":dynamodb", keys.key_id, keys.secret}};
    if (!keys.token.empty()) {
      request.fields.push_back("X-Amz-Security-Token: " + keys.token);
    }
    return request;
  }

  static WireReply Checked(fetch::Response&& response) {
    const std::string& id = response.fields["x-amzn-requestid"];
    const std::string& sum = response.fields["x-amz-crc32"];
    WireReply reply{response.status, std::move(response.body),
                    id.size() <= 128 && IsUtf8(id) ? id : ""};
    if (!sum.empty() &&
        sum != std::to_string(crc32_z(0, reinterpret_cast<const Bytef*>(reply.body.data()),
                                      reply.body.size()))) {
      return {WireReply::kSilence, "the answer does not fit its x-amz-crc32"};
    }
    return reply;
  }

  Loop& loop_;
  const aws::Place place_;
  const Duration timeout_;
  aws::FreshCredentials credentials_;
  DynamoStore store_;
};

Result<std::unique_ptr<Backend>> OpenOnDisk(Loop& loop, const Config& config, bool make) {
  if (config.data_dir.empty()) {
    return InvalidArgument("data-dir", "a folder",
                           "say where the orders are kept: --data-dir DIR, or --store dynamodb");
  }
  std::error_code ignored;
  if (!make && !std::filesystem::exists(config.data_dir + "/CURRENT", ignored)) {
    return InvalidArgument("data-dir", "the folder of a store",
                           "there is no store in " + config.data_dir);
  }
  auto keyspace = keyspace::OpenRocksKeyspace(
      config.data_dir,
      {.append_mostly = true, .open_files_max = net::ReservedDescriptors() * 2 / 5});
  auto items = keyspace.ok() ? items::Store::Open(**keyspace) : keyspace.error();
  if (!items.ok()) {
    return items.error();
  }
  return std::unique_ptr<Backend>(
      std::make_unique<OnDisk>(loop, std::move(*keyspace), std::move(*items), config.tables));
}

}  // namespace

Result<std::unique_ptr<Backend>> OpenBackend(Loop& loop, Config& config, bool make) {
  // For the tables of RocksDB, or for up to 512 connections to DynamoDB and the sink of events.
  constexpr std::size_t kReserve = 640;
  if (const Status reserved = net::ReserveDescriptors(kReserve); !reserved.ok()) {
    return reserved.error();
  }
  if (config.store == "embedded") {
    config.shop.region = config.region.empty() ? config.shop.region : config.region;
    return OpenOnDisk(loop, config, make);
  }
  const aws::Search search{config.profile, config.credentials == "instance"};
  const Result<aws::Profile> profile = aws::ReadProfile(config.profile);
  const Result<aws::Place> place =
      profile.ok() ? aws::FindDynamoDb(*profile, config.region, config.endpoint) : profile.error();
  const Result<aws::Credentials> first = place.ok() ? aws::FindCredentials(search) : place.error();
  if (!first.ok()) {
    return first.error();
  }
  config.shop.region = place->region;
  return std::unique_ptr<Backend>(
      std::make_unique<OnDynamoDb>(loop, config, *place, search, *first));
}

}  // namespace holdfast::orders

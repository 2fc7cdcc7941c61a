// Starts and fills DynamoDB-compatible servers, and builds the benchmark's requests.
#include "item_store.h"

#include <atomic>
#include <filesystem>
#include <mutex>
#include <thread>
#include <utility>
#include <vector>

#include <fmt/core.h>

#include "common/base/errors.h"

namespace holdfast::bench {
namespace {

constexpr const char* kTable =
    R"("TableName":"items","BillingMode":"PAY_PER_REQUEST",)"
    R"("AttributeDefinitions":[{"AttributeName":"p","AttributeType":"S"},)"
    R"({"AttributeName":"s","AttributeType":"S"}],)"
    R"("KeySchema":[{"AttributeName":"p","KeyType":"HASH"},)"
    R"({"AttributeName":"s","KeyType":"RANGE"}])";
constexpr const char* kStream =
    R"(,"StreamSpecification":{"StreamEnabled":true,"StreamViewType":"NEW_AND_OLD_IMAGES"})";
constexpr std::string_view kKey = R"({"p":{"S":"################"},"s":{"S":"@@"}})";
constexpr std::string_view kItem =
    R"({"p":{"S":"################"},"s":{"S":"@@"},"customer":{"S":"customer-184"},)"
    R"("state":{"S":"PENDING"},"total":{"N":"129.95"},)"
    R"("note":{"S":"Leave it with the neighbours on the left, who are at home until six in the evening."}})";

constexpr int kItemsInBatch = 25;  // the limit of BatchWriteItem
constexpr int kFillers = 16;
constexpr Duration kTablePoll = Millis(10);
constexpr Duration kTableTimeout = Seconds(10);
constexpr Duration kReadyPoll = Millis(1);
constexpr int kReadyPolls = 100;

std::string Request(std::string_view operation, std::string_view body) {
  const bool is_streams_api =
      operation == "DescribeStream" || operation == "GetShardIterator" || operation == "GetRecords";
  return fmt::format(
      "POST / HTTP/1.1\r\n"
      "Host: 127.0.0.1\r\n"
      "Content-Type: application/x-amz-json-1.0\r\n"
      "X-Amz-Target: DynamoDB{}_20120810.{}\r\n"
      "X-Amz-Date: 20260101T000000Z\r\n"
      "Authorization: AWS4-HMAC-SHA256 Credential=bench/20260101/us-east-1/dynamodb/aws4_request, "
      "SignedHeaders=content-type;host;x-amz-date;x-amz-target, Signature={:064}\r\n"
      "Content-Length: {}\r\n\r\n{}",
      is_streams_api ? "Streams" : "", operation, 0, body.size(), body);
}

Exchange MakeExchange(std::string_view operation, std::string_view body,
                      std::size_t answer_bytes_min = 0) {
  return {.messages = {Message(Request(operation, body))},
          .take = TakeHttpResponse,
          .answer_bytes_min = answer_bytes_min};
}

bool IsReady(int port) {
  const Result<FileDescriptor> store = ConnectTo(port);
  return store.ok() && SendRequest(*store, "ListTables", "{}").ok();
}

// Polls more often than LocalServer does, so that the start time can be measured.
std::function<bool()> ReadinessProbe(int port) {
  return [port] {
    for (int i = 0; i < kReadyPolls; ++i) {
      if (IsReady(port)) {
        return true;
      }
      std::this_thread::sleep_for(kReadyPoll);
    }
    return false;
  };
}

std::string MakeBatch(std::uint64_t partition, int first_place) {
  std::string puts;
  for (int i = 0; i < kItemsInBatch; ++i) {
    const std::size_t at = puts.size();
    puts += fmt::format(R"({}{{"PutRequest":{{"Item":{}}}}})", i == 0 ? "" : ",", kItem);
    WritePartition(partition, &puts[puts.find(kPartitionMark, at)]);
    WritePlace(first_place + i, &puts[puts.find(kPlaceMark, at)]);
  }
  return fmt::format(R"({{"RequestItems":{{"items":[{}]}}}})", puts);
}

Status FillPartition(const FileDescriptor& store, std::uint64_t partition) {
  for (int place = 0; place < kItemsInPartition; place += kItemsInBatch) {
    if (const Result<std::string> put =
            SendRequest(store, "BatchWriteItem", MakeBatch(partition, place));
        !put.ok()) {
      return put.error();
    }
  }
  return {};
}

}  // namespace

void AddStoreOptions(CLI::App& app, const char* program, std::string& holdfast,
                     std::string& work_dir) {
  holdfast = std::filesystem::absolute(program).parent_path().string() + "/holdfast-dynamodb";
  app.add_option("--holdfast", holdfast, "Path of holdfast-dynamodb (next to this program)");
  app.add_option("--work-dir", work_dir, "Directory for the data; must be on a disk (.)");
}

Result<LocalServer> StartHoldfast(const std::string& program, int port, const std::string& folder) {
  return LocalServer::Start(
      {.name = "holdfast-dynamodb",
       .command = {program, "--data-dir", folder, "--listen", fmt::format("127.0.0.1:{}", port)},
       .log_file = folder + ".log",
       .ready = ReadinessProbe(port),
       .start_timeout = Seconds(120)});
}

Result<LocalServer> StartDynalite(const std::string& installation, int port,
                                  const std::string& folder) {
  return LocalServer::Start(
      {.name = "dynalite",
       .command = {installation + "/node_modules/.bin/dynalite", "--host", "127.0.0.1", "--port",
                   std::to_string(port), "--path", folder, "--createTableMs", "0"},
       .log_file = folder + ".log",
       .ready = ReadinessProbe(port)});
}

bool HasDynalite(const std::string& installation) {
  return ProgramExists(installation + "/node_modules/.bin/dynalite") && ProgramExists("node");
}

Result<std::string> SendRequest(const FileDescriptor& store, std::string_view operation,
                                std::string_view body) {
  if (Status sent = SendAll(store, Request(operation, body)); !sent.ok()) {
    return sent.error();
  }
  for (std::string in;;) {
    if (Status received = Receive(store, in); !received.ok()) {
      return received.error();
    }
    std::string_view rest = in;
    if (const std::optional<Answer> answer = TakeHttpResponse(rest); answer.has_value()) {
      std::string text(answer->text);
      return answer->good ? Result<std::string>(std::move(text))
                          : UnavailableError(fmt::format("{}: {}", operation, text));
    }
  }
}

Status CreateTable(int port, bool with_stream) {
  const Result<FileDescriptor> store = ConnectTo(port);
  if (!store.ok()) {
    return store.error();
  }
  const std::string definition = fmt::format("{{{}{}}}", kTable, with_stream ? kStream : "");
  if (const Result<std::string> made = SendRequest(*store, "CreateTable", definition); !made.ok()) {
    return made.error();
  }
  for (const LoadTime end = LoadClock::now() + kTableTimeout; LoadClock::now() < end;) {
    const Result<std::string> table =
        SendRequest(*store, "DescribeTable", R"({"TableName":"items"})");
    if (!table.ok()) {
      return table.error();
    }
    if (table->find(R"("ACTIVE")") != std::string::npos) {
      return {};
    }
    std::this_thread::sleep_for(kTablePoll);
  }
  return UnavailableError("the new table does not become active");
}

Status Fill(int port, std::uint64_t first_partition, std::uint64_t end_partition) {
  std::atomic<std::uint64_t> next = first_partition;
  std::mutex mutex;
  Status result;
  const auto fill = [&] {
    const Result<FileDescriptor> store = ConnectTo(port);
    Status done = store.ok() ? Status() : store.error();
    for (std::uint64_t partition = 0; done.ok() && (partition = next++) < end_partition;) {
      done = FillPartition(*store, partition);
    }
    if (!done.ok()) {
      next = end_partition;
      const std::lock_guard lock(mutex);
      result = done;
    }
  };
  std::vector<std::thread> fillers;
  for (int i = 0; i < kFillers; ++i) {
    fillers.emplace_back(fill);
  }
  for (std::thread& filler : fillers) {
    filler.join();
  }
  return result;
}

Exchange PutItem() {
  return MakeExchange("PutItem", fmt::format(R"({{"TableName":"items","Item":{}}})", kItem));
}

Exchange PutChangedItem() {
  return MakeExchange("PutItem",
                      fmt::format(R"({{"TableName":"items","Item":{},"version":{{"S":"{}"}}}}}})",
                                  kItem.substr(0, kItem.size() - 1), kPartitionMark));
}

Exchange GetRecords(std::string_view iterator, int limit) {
  return MakeExchange("GetRecords",
                      fmt::format(R"({{"ShardIterator":"{}","Limit":{}}})", iterator, limit));
}

Exchange GetItem() {
  return MakeExchange("GetItem", fmt::format(R"({{"TableName":"items","Key":{}}})", kKey),
                      kItem.size());
}

Exchange Query() {
  return MakeExchange("Query",
                      R"({"TableName":"items","KeyConditionExpression":"p = :p",)"
                      R"("ExpressionAttributeValues":{":p":{"S":"################"}}})",
                      kItem.size() * kItemsInPartition);
}

Exchange TransactPuts(int count) {
  std::string puts;
  for (int i = 0; i < count; ++i) {
    puts +=
        fmt::format(R"({}{{"Put":{{"TableName":"items","Item":{}}}}})", i == 0 ? "" : ",", kItem);
  }
  // SDKs generate a token for each transaction, so the benchmark does too.
  return MakeExchange(
      "TransactWriteItems",
      fmt::format(R"({{"TransactItems":[{}],"ClientRequestToken":"{}"}})", puts, kPartitionMark));
}

Result<LoadResult> RunItemLoad(int port, int clients, Exchange exchange, Keys& keys,
                               const LoadTimes& times, pid_t server) {
  std::vector<FileDescriptor> sockets;
  for (int i = 0; i < clients; ++i) {
    Result<FileDescriptor> socket = ConnectTo(port);
    if (!socket.ok()) {
      return socket.error();
    }
    sockets.push_back(std::move(*socket));
  }
  return RunExchanges(std::move(sockets), exchange, keys, times, server);
}

}  // namespace holdfast::bench

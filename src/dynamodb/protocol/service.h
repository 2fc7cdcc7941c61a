// What the program answers to one request, without sockets, threads or clocks: translates between
// the protocol and the items, and nothing else.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/base/time.h"
#include "dynamodb/items/store.h"
#include "holdfast/result.h"

namespace holdfast::dynamodb {

struct Call {
  std::string operation;  // "PutItem"
  std::string body;
  std::string account;           // who asks: tokens of transactions are of an account
  std::string region = "local";  // for ARNs
  std::string host;              // as the client calls this server, with the port
};

struct Reply {
  int status = 200;
  std::string body;
  // For the log, and for rules of faults: what it was about.
  std::string error;  // "ConditionalCheckFailedException"; empty: it succeeded
  std::string table;  // the first one
  std::string key;    // of the first item, as text
  std::int64_t half_units = 0;
  // It waits: Finish gives the reply.
  std::optional<std::uint64_t> held;
};

// `type`: with or without a namespace, which is added as DynamoDB has it. `more`: further members
// of the JSON object, beginning with a comma.
Reply ErrorReply(int status, std::string_view type, std::string_view message,
                 std::string_view more = {});

// What a request is about, as far as it can be told without the store: for rules of faults, and to
// find the thread for it.
struct About {
  std::vector<std::string> tables;
  // One for each item, in the order of the request, as text such as `p="a",s=1`. Of an item that is
  // put, everything that could be its key.
  std::vector<std::string> keys;
};
// The store says which attributes of an item are its key; without it, all that could be count.
About AboutOf(const Call& call, const items::Store* store = nullptr);

class Service {
 public:
  struct Options {
    bool ignore_streams = false;
  };
  // The store must outlive it.
  Service(items::Store& store, const Options& options);
  ~Service();
  Service(const Service&) = delete;
  Service& operator=(const Service&) = delete;

  // Whether it only reads and may take long: then Answer may run in any thread, beside others.
  static bool ReadsMuch(const std::string& operation);

  // From the thread of the turn, but for those that ReadsMuch. What it says holds after the next
  // Commit of the store. `hold`: a transaction is prepared only.
  Reply Answer(const Call& call, WallTime now, bool hold = false);
  Reply Finish(std::uint64_t held, WallTime now);

 private:
  class Operations;
  std::unique_ptr<Operations> operations_;
};

}  // namespace holdfast::dynamodb

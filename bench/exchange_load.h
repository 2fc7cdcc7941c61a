// Load by clients that have a connection each and send the next message when they have the answer,
// whatever the protocol: a message is bytes with places for keys. One thread that does as little
// as it can, since it shares the machine with the servers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <random>
#include <string>
#include <string_view>
#include <vector>

#include <sys/types.h>

#include "common/base/time.h"
#include "holdfast/result.h"
#include "tools/load/load_loop.h"
#include "tools/load/recorder.h"
#include "tools/load/wires.h"

namespace holdfast::bench {

// An item has a partition and a place in it.
inline constexpr int kItemsInPartition = 100;
// Of equal length in every message, so that it can be prepared once.
inline constexpr std::string_view kPartitionMark = "################";
inline constexpr std::string_view kPlaceMark = "@@";

struct ItemKey {
  std::uint64_t partition = 0;
  int place = 0;
};
// Replace the marks at `to`. Neighbours are far apart in the order of the digits, as those of most
// ids are.
void WritePartition(std::uint64_t partition, char* to);
void WritePlace(int place, char* to);

// Which items a load is about.
class Keys {
 public:
  // Any item of the first so many partitions.
  static Keys Any(std::uint64_t partitions) { return Keys(partitions, 0); }
  // Each in a partition of its own that was never used before.
  static Keys New() { return Keys(0, std::uint64_t{1} << 40U); }

  ItemKey Next();

 private:
  Keys(std::uint64_t partitions, std::uint64_t next) : partitions_(partitions), next_(next) {}

  const std::uint64_t partitions_;
  std::uint64_t next_;
  std::minstd_rand dice_;
};

class Message {
 public:
  // For each item the mark of its partition, and behind it that of its place. Marks of a partition
  // behind all places stand alone, as that in a query does.
  explicit Message(std::string marked);

  // Valid until the next call.
  std::string_view With(Keys& keys);

 private:
  std::string bytes_;
  std::vector<std::size_t> partitions_;
  std::vector<std::size_t> places_;
};

struct Exchange {
  std::vector<Message> messages;  // one operation: each is sent when the one before is answered
  // Takes a complete answer off the front of what has come; nothing: it is not complete.
  std::optional<Answer> (*take)(std::string_view& in) = nullptr;
  std::size_t answer_bytes_min = 0;  // a shorter one is an error
};

struct LoadTimes {
  Duration warm_up{0};
  Duration measured{0};
};

// Operations count as acquires. Those that were answered with an error are `refusals`, by its text.
Result<LoadResult> RunExchanges(std::vector<FileDescriptor> clients, Exchange& exchange, Keys& keys,
                                const LoadTimes& times, pid_t server);

}  // namespace holdfast::bench

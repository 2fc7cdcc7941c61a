// Commands of another part of an agent, on a connection of the RESP front.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace holdfast::resp {

// One for each connection, on the thread of the front. One command at a time.
class Guest {
 public:
  virtual ~Guest() = default;
  virtual bool Takes(std::string_view name) const = 0;
  // The answer in this version of the protocol. Nothing: not yet, and Retry is to be called every
  // few milliseconds until it has one.
  virtual std::optional<std::string> Run(const std::vector<std::string_view>& arguments,
                                         int version) = 0;
  virtual std::optional<std::string> Retry() = 0;
};

// What the front of an agent is given.
struct AgentExtras {
  std::string host;  // stands for the address of every client, as the owner of its keys
  std::function<std::unique_ptr<Guest>()> make_guest;  // may be empty
};

}  // namespace holdfast::resp

// Takes a lock and writes to a store that checks its fencing token, until it loses the lock or is
// stopped.
//
//   fenced_writer HOST:PORT FILE NAME
//
// Start two. The second waits. Stop the first one (Ctrl-Z) for longer than its ttl of 3 seconds and
// let it go on: the second writes, and the first is refused, even if it had passed its own check
// before it was stopped.
#include <chrono>
#include <cstdio>
#include <fstream>
#include <iostream>
#include <thread>

#include <holdfast/client.h>

#include "program.h"

int main(int argc, char** argv) {
  using namespace holdfast::client;
  if (argc != 4) {
    std::cerr << "usage: fenced_writer HOST:PORT FILE NAME\n";
    return 64;
  }
  const StopSignals signals;
  const auto client = Connect(argv[1]);
  if (client == nullptr) {
    return 64;
  }
  if (!std::ofstream(argv[2], std::ios::app)) {  // before it waits for the lock
    std::perror(argv[2]);
    return 69;
  }
  const std::string name = argv[3];

  LockGoal goal;
  goal.acquire.resource = "examples/store";
  goal.acquire.owner = name;
  goal.acquire.ttl = holdfast::Seconds(3);
  goal.acquire.wait = holdfast::Seconds(60);
  Stored stored = Stored::kYes;
  const LockUpdate end = RunWhileHeld(*client, goal, signals, [&](Work& work) {
    const std::uint64_t token = work.fencing_token();
    std::cout << name << " holds token " << token << std::endl;
    for (int line = 1; stored == Stored::kYes && !work.stop_token().stop_requested(); ++line) {
      if (!work.EnsureHeld()) {
        break;
      }
      // Whoever is paused here passes the check above and writes too late: the store notices.
      std::this_thread::sleep_for(std::chrono::milliseconds(50));
      stored = AppendLine(argv[2], work, name + " " + std::to_string(line));
    }
    if (stored == Stored::kOldToken) {
      std::cout << name << " refused: token " << token << " is too old" << std::endl;
    }
  });
  if (stored != Stored::kYes) {
    return stored == Stored::kFailed ? 69 : 76;
  }
  return Explain(end);
}

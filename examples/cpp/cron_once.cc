// A job that every host starts at the same time and only one may do.
//
//   cron_once HOST:PORT FILE PERIOD        for example: cron_once localhost:7420 runs 2026-11-30
//
// The lock keeps two hosts from doing it at once. That it is done once in each period is written
// down where the work is: a lock that is free again says nothing about the past.
#include <fstream>
#include <iostream>
#include <string>

#include <holdfast/client.h>

#include "program.h"

namespace {

bool IsDone(const std::string& file, const std::string& period) {
  std::ifstream lines(file);
  for (std::string line; std::getline(lines, line);) {
    if (line == period) {
      return true;
    }
  }
  return false;
}

}  // namespace

int main(int argc, char** argv) {
  using namespace holdfast::client;
  if (argc != 4) {
    std::cerr << "usage: cron_once HOST:PORT FILE PERIOD\n";
    return 64;
  }
  const StopSignals signals;
  const auto client = Connect(argv[1]);
  if (client == nullptr) {
    return 64;
  }
  const std::string file = argv[2];
  const std::string period = argv[3];

  LockGoal goal;
  goal.acquire.resource = "examples/cron";
  goal.acquire.owner = "cron_once";
  goal.acquire.ttl = holdfast::Seconds(10);
  goal.acquire.wait = holdfast::Seconds(30);  // for the host that is doing it
  goal.stop_time = holdfast::Seconds(1);
  Stored stored = Stored::kYes;
  const LockUpdate end = RunWhileHeld(*client, goal, signals, [&](Work& work) {
    if (IsDone(file, period)) {
      std::cout << "already done" << std::endl;
      return;
    }
    // The work itself would be here, with a look at work.stop_token() now and then.
    stored = AppendLine(file, work, period);
    if (stored != Stored::kFailed) {
      std::cout << (stored == Stored::kYes ? "done" : "refused") << std::endl;
    }
  });
  if (stored != Stored::kYes) {
    return stored == Stored::kFailed ? 69 : 76;
  }
  return Explain(end);
}

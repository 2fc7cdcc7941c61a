// A job that every host starts at the same time, and that runs until it has succeeded once.
//
//   cron_once HOST:PORT          once in each hour
//   cron_once HOST:PORT KEY      once for this key, such as a date
#include <iostream>
#include <string>

#include <holdfast/client.h>

#include "program.h"

int main(int argc, char** argv) {
  using namespace holdfast::client;
  if (argc != 2 && argc != 3) {
    std::cerr << "usage: cron_once HOST:PORT [KEY]\n";
    return 64;
  }
  const StopSignals signals;
  const auto client = Connect(argv[1]);
  if (client == nullptr) {
    return 64;
  }
  RunOnceGoal goal;
  goal.lock.acquire.resource = "examples/cron";
  goal.lock.acquire.owner = "cron_once";
  goal.once = argc == 2 ? Once{.period = std::chrono::hours(1)}
                        : Once{.key = argv[2], .remember = std::chrono::days(7)};

  const auto job = [](Work& work, const std::string& key) {
    std::cout << "running for " << key << std::endl;
    Pause(work.stop_token(), std::chrono::milliseconds(200));  // This stands for the work.
    return !work.stop_token().stop_requested();
  };
  // The other hosts wait, and one of them takes over if the job fails or its host dies.
  const RunOnceResult result = client->RunOnce(goal, job, signals.token());
  switch (result.outcome) {
    case RunOnceResult::Outcome::kSucceeded:
      std::cout << "done" << std::endl;
      return 0;
    case RunOnceResult::Outcome::kAlreadyDone:
      std::cout << "already done" << std::endl;
      return 0;
    case RunOnceResult::Outcome::kFailed:
      return 1;
    case RunOnceResult::Outcome::kNotRecorded:
      return Explain(*result.lock.error);
    case RunOnceResult::Outcome::kNotRun:
    case RunOnceResult::Outcome::kLost:
      break;
  }
  return Explain(result.lock);
}

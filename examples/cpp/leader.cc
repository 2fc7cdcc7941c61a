// A leader with standbys: start it several times, kill the one that leads, and watch.
//
//   leader HOST:PORT NAME
#include <chrono>
#include <iostream>

#include <holdfast/client.h>

#include "program.h"

using namespace holdfast::client;

int main(int argc, char** argv) {
  if (argc != 3) {
    std::cerr << "usage: leader HOST:PORT NAME\n";
    return 64;
  }
  const StopSignals signals;
  const auto client = Connect(argv[1]);
  if (client == nullptr) {
    return 64;
  }
  const std::string name = argv[2];
  ElectionGoal goal;
  goal.campaign.acquire.resource = "examples/leader";
  goal.campaign.acquire.owner = name;
  goal.campaign.acquire.ttl = holdfast::Seconds(3);
  goal.campaign.value = name;
  goal.stop_time = holdfast::Millis(500);
  const auto candidate = client->Lead(goal, [&](Leadership& term) {
    std::cout << name << " leads with token " << term.fencing_token() << std::endl;
    while (!term.stop_token().stop_requested()) {
      // A leader works here, with the token on every write, and returns when stop is requested.
      Pause(term.stop_token(), std::chrono::seconds(1));
    }
    std::cout << name << " is no longer the leader" << std::endl;
  });

  // It stands again and again while nobody answers, and gives up if such a campaign is not allowed.
  while (!signals.token().stop_requested() && !candidate->GivenUp()) {
    Pause(signals.token(), std::chrono::milliseconds(100));
  }
  return candidate->GivenUp() ? Explain(candidate->Current()) : 0;  // ~Candidate resigns
}

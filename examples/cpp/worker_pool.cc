// Several processes share a list of jobs. Each job is done by one worker at a time, and a job whose
// worker died is taken over when its lease has ended.
//
//   worker_pool HOST:PORT FOLDER JOBS      in as many processes as you like
//
// One session carries the locks of all threads of a process: one keepalive, however many they are.
#include <atomic>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <iostream>
#include <string>
#include <thread>
#include <vector>

#include <holdfast/client.h>
#include <sys/stat.h>
#include <unistd.h>

#include "program.h"

using namespace holdfast::client;

namespace {

constexpr int kThreads = 4;

bool IsDone(const std::string& file) {
  struct stat found {};
  return stat(file.c_str(), &found) == 0 && found.st_size > 0;
}

// Does the job if nobody else is at it. kOldToken: somebody else is, or was.
Stored TryJob(Session& session, const std::string& folder, long job) {
  const std::string file = folder + "/job-" + std::to_string(job);
  if (IsDone(file)) {
    return Stored::kYes;
  }
  LockGoal goal;
  goal.acquire.resource = "examples/jobs/" + std::to_string(job);
  const auto hold = session.Lock(goal);
  hold->WaitUntilAcquired();
  const auto work = hold->BeginWork();
  if (!work.has_value()) {
    return Stored::kOldToken;
  }
  // Looked at again under the lock: it may have been done since.
  return IsDone(file) ? Stored::kYes : AppendLine(file, *work, "done");
}

}  // namespace

int main(int argc, char** argv) {
  const long jobs = argc == 4 ? std::strtol(argv[3], nullptr, 10) : 0;
  if (jobs < 1 || jobs > 1'000'000) {
    std::cerr << "usage: worker_pool HOST:PORT FOLDER JOBS (JOBS is 1 to 1000000)\n";
    return 64;
  }
  const std::string folder = argv[2];
  if (access(folder.c_str(), W_OK) != 0) {
    std::perror(folder.c_str());
    return 69;
  }
  const StopSignals signals;
  const std::stop_token stop = signals.token();
  const auto client = Connect(argv[1]);
  if (client == nullptr) {
    return 64;
  }
  SessionGoal goal;
  goal.open.owner = "worker_pool";
  goal.open.ttl = holdfast::Seconds(5);
  const auto session = client->KeepSession(goal);
  {
    const std::stop_callback close(stop, [&] { session->Close(); });
    const SessionUpdate opened = session->WaitUntilOpen();
    if (opened.state != SessionState::kSafe) {
      const holdfast::Error full{holdfast::ErrorCode::kOverloaded, "too many sessions", {}, {}};
      return stop.stop_requested() ? 75 : Explain(opened.error.value_or(full));
    }
  }

  std::atomic<bool> failed = false;
  const auto goes_on = [&] {
    return !failed && !stop.stop_requested() && session->Current().state == SessionState::kSafe;
  };
  std::vector<std::thread> threads;
  for (int thread = 0; thread < kThreads; ++thread) {
    threads.emplace_back([&, thread] {
      for (long open = jobs; open > 0 && goes_on();) {
        open = 0;
        for (long i = 0; i < jobs && goes_on(); ++i) {
          const Stored stored = TryJob(*session, folder, (i + thread * jobs / kThreads) % jobs);
          if (stored == Stored::kFailed) {
            failed = true;
          }
          open += stored == Stored::kYes ? 0 : 1;
        }
        if (open > 0) {  // others are at them, and may die
          std::this_thread::sleep_for(std::chrono::milliseconds(100));
        }
      }
    });
  }
  for (std::thread& thread : threads) {
    thread.join();
  }
  const bool kept = session->Current().state == SessionState::kSafe;
  session->Close();
  session->WaitUntilOver();
  if (failed) {
    return 69;
  }
  if (!kept) {
    std::cerr << "the session was lost: restart the program\n";
    return 76;
  }
  if (stop.stop_requested()) {
    std::cerr << "stopped before all jobs were done\n";
    return 75;
  }
  std::cout << "all jobs are done" << std::endl;
  return 0;
}

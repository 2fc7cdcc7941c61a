#include "service/cluster/supervisor/survey.h"

#include <atomic>

#include <gtest/gtest.h>

namespace holdfast::cluster {
namespace {

Contact VoterAt(const Machine& machine, const Machines& machines) {
  Report report;
  report.membership.name = machine.name;
  report.membership.phase = Phase::kVoter;
  report.membership.machines = machines;
  report.member = MemberStatus{};
  return {machine, report, {}};
}

TEST(Survey, AsksEachMachineOfAHealthyClusterOnce) {
  const Machines machines = *ParseMachines("a,b,c", "machines");
  std::atomic<int> requests = 0;
  const Observation seen = SurveyMachines({machines[0]}, [&](const Machine& machine) {
    ++requests;
    return VoterAt(machine, machines);
  });
  EXPECT_EQ(requests, 3);
  EXPECT_NE(seen.ReportOf("c"), nullptr);
}

TEST(Survey, SeesABufferThatFilledWhileItWaitedForASilentMachine) {
  const Machines machines = *ParseMachines("a,b,c", "machines");
  std::atomic<bool> has_waited = false;
  const Observation seen = SurveyMachines({machines[0]}, [&](const Machine& machine) -> Contact {
    if (machine.name == "c") {
      has_waited = true;
      return {machine, std::nullopt, "c does not respond in time"};
    }
    Contact contact = VoterAt(machine, machines);
    contact.report->has_blocked_stream = machine.name == "a" && has_waited;
    return contact;
  });
  EXPECT_TRUE(seen.WouldRemovalStall());
  EXPECT_EQ(seen.contacts.size(), 3U);
}

}  // namespace
}  // namespace holdfast::cluster

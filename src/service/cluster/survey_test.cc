#include "service/cluster/survey.h"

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

ReportRequester OneByOne(std::function<Contact(const Machine&)> request) {
  return [request = std::move(request)](const Machines& machines) {
    std::vector<Contact> contacts;
    for (const Machine& machine : machines) {
      contacts.push_back(request(machine));
    }
    return contacts;
  };
}

std::string ListContacts(const Observation& seen) {
  Machines machines;
  for (const Contact& contact : seen.contacts) {
    machines.push_back(contact.machine);
  }
  return FormatMachines(machines);
}

TEST(Survey, AsksEachMachineOfAHealthyClusterOnce) {
  const Machines machines = *ParseMachines("a,b,c", "machines");
  int requests = 0;
  const auto request = [&](const Machine& machine) {
    ++requests;
    return VoterAt(machine, machines);
  };
  const Observation seen = SurveyMachines({machines[0]}, OneByOne(request));
  EXPECT_EQ(requests, 3);
  EXPECT_NE(seen.ReportOf("c"), nullptr);
}

TEST(Survey, SeesABufferThatFilledWhileItWaitedForASilentMachine) {
  const Machines machines = *ParseMachines("a,b,c", "machines");
  bool has_waited = false;
  const auto request = [&](const Machine& machine) -> Contact {
    if (machine.name == "c") {
      has_waited = true;
      return {machine, std::nullopt, "c does not respond in time"};
    }
    Contact contact = VoterAt(machine, machines);
    contact.report->has_blocked_stream = machine.name == "a" && has_waited;
    return contact;
  };
  const Observation seen = SurveyMachines({machines[0]}, OneByOne(request));
  EXPECT_TRUE(seen.WouldRemovalStall());
  EXPECT_EQ(seen.contacts.size(), 3U);
}

TEST(Survey, KeepsABareAddressOnlyIfItLeadsToAnotherMachine) {
  const Machines machines = *ParseMachines("a,b", "machines");
  const auto request = [&](const Machine& machine) -> Contact {
    if (machine.host == "silent") {
      return {machine, std::nullopt, "it does not respond in time"};
    }
    Contact contact = VoterAt(machine, machines);
    contact.report->membership.name = machine.host.substr(0, 1);
    return contact;
  };
  const Machines addresses = {{"", "silent"}, {"", "a-alias"}, {"", "b"}, {"", "x-unlisted"}};
  EXPECT_EQ(ListContacts(SurveyMachines(addresses, OneByOne(request))), "x=x-unlisted,a,b");
}

TEST(Survey, IgnoresTheReportOfAnotherMachineOrRegion) {
  const Machines machines = *ParseMachines("a,b,c,d", "machines");
  const auto request = [&](const Machine& machine) {
    Contact contact = VoterAt(machine, machines);
    contact.report->region = machine.name == "a" ? "eu" : machine.name == "b" ? "us" : "";
    contact.report->membership.name = machine.name == "d" ? "e" : machine.name;
    return contact;
  };
  const Observation seen = SurveyMachines(machines, OneByOne(request), "eu");
  EXPECT_NE(seen.ReportOf("a"), nullptr);
  EXPECT_EQ(DescribeContact(seen.contacts[1]), "cannot reach b: b belongs to region us");
  EXPECT_NE(seen.ReportOf("c"), nullptr);
  EXPECT_TRUE(DescribeContact(seen.contacts[3]).starts_with("cannot reach d: d runs as e"));
  EXPECT_NE(SurveyMachines(machines, OneByOne(request)).ReportOf("b"), nullptr);
}

TEST(Survey, FindsTheClusterThroughAMachineThatHasLeft) {
  const Machines machines = *ParseMachines("b,c", "machines");
  const auto request = [&](const Machine& machine) {
    Contact contact = VoterAt(machine, machines);
    contact.report->membership.phase = machine.name == "a" ? Phase::kNoMember : Phase::kVoter;
    return contact;
  };
  EXPECT_EQ(ListContacts(SurveyMachines({{"a", "a"}}, OneByOne(request))), "a,b,c");
}

}  // namespace
}  // namespace holdfast::cluster

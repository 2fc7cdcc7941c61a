#include "service/kubernetes/lease_patch.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "service/kubernetes/testing/sample_requests.h"

namespace holdfast::kubernetes {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

// Returns the Lease that the patch would store, or else the status and the body of its response.
std::string Patched(const char* type, const std::string& body,
                    const std::optional<core::LeaseObject>& current = SampleObject()) {
  const auto describe = [](const http::HttpResponse& response) {
    return std::to_string(response.status) + " " + response.body;
  };
  const auto read = ReadRequest(SampleRequest("PATCH", "/db", body, type));
  if (const auto* response = std::get_if<http::HttpResponse>(&read)) {
    return describe(*response);
  }
  const auto& request = std::get<ApiRequest>(read);
  const auto result = ApplyPatch(request, current, WallTime{});
  if (const auto* response = std::get_if<http::HttpResponse>(&result)) {
    return describe(*response);
  }
  const auto& write = std::get<core::WriteLease>(result);
  return LeaseText(request,
                   {.name = "db", .version = write.expected.version, .content = write.content});
}

TEST(LeasePatchTest, EachKindChangesOnlyWhatItNames) {
  const auto samples = SampleRequests();
  EXPECT_THAT(Patched(kMergePatch, samples[6].body),
              AllOf(HasSubstr("10:00:02"), HasSubstr(R"("c":"d")"), Not(HasSubstr("labels"))));
  EXPECT_THAT(Patched(kJsonPatch, samples[7].body),
              AllOf(HasSubstr(R"("labels":{"e":"f","g":"b"})"), Not(HasSubstr("renewTime"))));
  EXPECT_THAT(
      Patched(kStrategicPatch, samples[8].body),
      AllOf(HasSubstr(R"("labels":{"e":"f"})"), HasSubstr(R"("name":"q")"), Not(HasSubstr("Pod"))));
  EXPECT_THAT(Patched(kApplyPatch, samples[9].body),
              HasSubstr(R"("holderIdentity":"me","leaseDurationSeconds":20)"));
}

TEST(LeasePatchTest, OnlyAnApplyCreatesALease) {
  const std::string body = R"({"metadata":{"name":"db"},"spec":{"holderIdentity":"a"}})";
  EXPECT_THAT(Patched(kApplyPatch, body, std::nullopt), HasSubstr(R"("holderIdentity":"a")"));
  EXPECT_THAT(Patched(kStrategicPatch, body, std::nullopt), StartsWith("404"));
}

TEST(LeasePatchTest, TheWriteAlwaysExpectsAVersion) {
  EXPECT_THAT(Patched(kMergePatch, R"({"metadata":{"resourceVersion":null}})"),
              HasSubstr(R"("resourceVersion":"8")"));
  EXPECT_THAT(Patched(kMergePatch, R"({"metadata":{"resourceVersion":"6"}})"),
              HasSubstr(R"("resourceVersion":"6")"));
}

TEST(LeasePatchTest, APatchThatChangesNothingRenewsOnlyIfItNamesTheHolder) {
  EXPECT_THAT(Patched(kApplyPatch, R"({"metadata":{"creationTimestamp":null,"labels":{"a":"b"}}})"),
              StartsWith("200"));
  EXPECT_THAT(Patched(kMergePatch, R"({"spec":{"holderIdentity":"me"}})"), StartsWith("{"));
}

TEST(LeasePatchTest, ARenewalWithoutAHolderFailsWhenTheLeaseHasRunOut) {
  core::LeaseObject run_out = SampleObject();
  run_out.content.holder.clear();
  const std::string renewal = R"({"spec":{"renewTime":"2027-01-01T00:00:00.000000Z"}})";
  EXPECT_THAT(Patched(kMergePatch, renewal), HasSubstr(R"("holderIdentity":"me")"));
  EXPECT_THAT(Patched(kMergePatch, renewal, run_out), StartsWith("409"));
  EXPECT_THAT(Patched(kMergePatch, R"({"metadata":{"labels":null}})", run_out),
              AllOf(StartsWith("{"), Not(HasSubstr("holderIdentity"))));
}

TEST(LeasePatchTest, BadPatchesGetTheirCause) {
  std::string doubling = "[";
  for (int i = 0; i < 40; ++i) {
    doubling += R"({"op":"copy","from":"/spec","path":"/spec/)" + std::to_string(i) + "\"},";
  }
  doubling.back() = ']';
  const std::string deep = R"({"a":)" + std::string(30'000, '[') + std::string(30'000, ']') + "}";
  struct Case {
    const char* type;
    std::string body;
    const char* status;
    const char* cause;
  };
  for (const Case& bad : std::vector<Case>{
           {"application/json", "{}", "415", "merge-patch"},
           {kMergePatch, "[]", "400", "not a JSON object"},
           {kMergePatch, deep, "400", "32 levels"},
           {kMergePatch, R"({"metadata":{"name":"other"}})", "400", "name"},
           {kMergePatch, R"({"spec":{"leaseDurationSeconds":0}})", "422", "greater than 0"},
           {kApplyPatch, "kind: Lease", "400", "YAML"},
           {kStrategicPatch, R"({"spec":{"$patch":"shuffle"}})", "422", "$patch"},
           {kStrategicPatch, R"({"spec":{"$retainKeys":[]}})", "422", "$retainKeys"},
           {kStrategicPatch, R"({"metadata":{"ownerReferences":[{}]}})", "422", "uid"},
           {kJsonPatch, "{}", "400", "array"},
           {kJsonPatch, "[1]", "422", "operation 1"},
           {kJsonPatch, R"([{"op":"test","path":"/kind","value":"Pod"}])", "422", "unsuccessful"},
           {kJsonPatch, R"([{"op":"add","path":"/kind/a","value":1}])", "422", "parent"},
           {kJsonPatch, R"([{"op":"move","from":"/spec","path":"/kind/a"}])", "422", "parent"},
           {kJsonPatch, R"([{"op":"replace","path":"","value":1}])", "400", "not a JSON object"},
           {kJsonPatch, doubling, "422", "64 KiB"}}) {
    EXPECT_THAT(Patched(bad.type, bad.body), AllOf(StartsWith(bad.status), HasSubstr(bad.cause)));
  }
}

// Refuses every write of the patch as outdated, and returns the versions that the writes expected.
std::vector<std::uint64_t> VersionsTried(const char* body) {
  Operation operation(
      std::get<ApiRequest>(ReadRequest(SampleRequest("PATCH", "/db", body, kMergePatch))),
      "tester");
  core::LeaseObject object = SampleObject();
  Operation::Step step =
      operation.OnReply({1, core::View(core::LeasesView{.objects = {object}})}, WallTime{});
  std::vector<std::uint64_t> versions;
  while (const auto* request = std::get_if<engine::Request>(&step)) {
    versions.push_back(
        std::get<core::WriteLease>(std::get<core::Command>(*request).body).expected.version);
    object.version += 2;
    const core::LeaseChanged refusal{.result = core::LeaseResult::kOutdated, .object = object};
    step = operation.OnReply({1, core::Outcome(refusal)}, WallTime{});
  }
  EXPECT_EQ(std::get<http::HttpResponse>(step).status, 409);
  return versions;
}

TEST(LeasePatchTest, AfterAConcurrentWriteItIsAppliedAgainButKeepsItsOwnVersion) {
  EXPECT_THAT(VersionsTried(R"({"metadata":{"labels":null}})"),
              testing::ElementsAre(8, 10, 12, 14, 16, 18, 20, 22));
  EXPECT_THAT(VersionsTried(R"({"metadata":{"labels":null,"resourceVersion":"8"}})"),
              testing::Each(8));
}

}  // namespace
}  // namespace holdfast::kubernetes

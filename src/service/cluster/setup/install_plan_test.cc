#include "service/cluster/setup/install_plan.h"

#include <gtest/gtest.h>

#include "common/base/clock.h"
#include "common/tls/certificates.h"
#include "service/cluster/setup/folder_texts.h"
#include "service/cluster/supervisor/renewals.h"

namespace holdfast::cluster {
namespace {

class InstallPlan : public testing::Test {
 protected:
  static constexpr const char* kCertificate = "credentials/node.pem";
  static constexpr const char* kTokens = "credentials/admin.token";

  static tls::Authority CreateAuthority(const std::string& name = "Holdfast node CA") {
    const std::string key = *tls::CreatePrivateKey();
    return {*tls::CreateAuthorityCertificate(name, key, Seconds(9000)), key};
  }

  // Each certificate is newer than the one before.
  std::string Issue(const tls::Authority& authority) {
    life_ += Seconds(1000);
    return *tls::IssueCertificate({*tls::PublicKeyOf(key_), "a", {}, true, true, life_}, authority);
  }

  InstallPlan() {
    sources_.last = sources_.machine =
        sources_.folder = {{kConfigName, "cluster.nodes = 'a'\n[[identity]]\nname = 'admin'\n"},
                           {kCertificate, Issue(authority_)},
                           {"credentials/node-ca.pem", authority_.certificate},
                           {kTokens, "one\ntwo\n"}};
  }

  std::string PlannedOrError(const std::string& name) const {
    const Result<FolderPlan> plan = PlanInstall(sources_, WallNow());
    return plan.ok() ? plan->files.at(name) : plan.error().message;
  }

  const tls::Authority authority_ = CreateAuthority();
  std::string key_ = *tls::CreatePrivateKey();
  Duration life_{};
  InstallSources sources_;
};

TEST_F(InstallPlan, OnlyAValidCertificateFromTheSameOwnAuthorityIsARenewal) {
  const std::string older = Issue(authority_);
  const std::string newer = Issue(authority_);
  const std::string foreign = Issue(CreateAuthority());
  const tls::Authority company = CreateAuthority("Company");
  const std::string first = Issue(company);
  EXPECT_TRUE(IsRenewalOf(newer, older, WallNow()));
  EXPECT_FALSE(IsRenewalOf(older, newer, WallNow()));
  EXPECT_FALSE(IsRenewalOf(newer, older, WallNow() - Seconds(9000)));
  EXPECT_FALSE(IsRenewalOf(newer, older, WallNow() + Seconds(9000)));
  EXPECT_FALSE(IsRenewalOf(foreign, older, WallNow()));
  EXPECT_FALSE(IsRenewalOf(Issue(company), first, WallNow()));
}

TEST_F(InstallPlan, TheNewerCertificateWins) {
  for (TextMap* side : {&sources_.machine, &sources_.folder, &sources_.machine}) {
    (*side)[kCertificate] = Issue(authority_);
    EXPECT_EQ(PlannedOrError(kCertificate), side->at(kCertificate));
  }
}

TEST_F(InstallPlan, BothSidesAddAndRevokeTokens) {
  sources_.machine[kTokens] = "two\n# Mine\nthree\n";
  sources_.folder[kTokens] = "one\nfour\n";
  EXPECT_EQ(PlannedOrError(kTokens), "# Mine\nthree\nfour\n");
}

TEST_F(InstallPlan, RefusesAnOlderFolderWithOtherTokens) {
  sources_.last[kCertificate] = sources_.machine[kCertificate] = Issue(authority_);
  EXPECT_EQ(PlannedOrError(kCertificate), sources_.machine[kCertificate]);
  sources_.last[kTokens] = sources_.machine[kTokens] = "two\n";
  EXPECT_TRUE(PlannedOrError(kTokens).starts_with("it was installed from a newer folder"));
}

TEST_F(InstallPlan, WithoutTheLastFolderOnlyNewIdentitiesMayDiffer) {
  sources_.last.clear();
  sources_.folder[kConfigName] += "\n[[identity]]\nname = \"shop\"\n";
  EXPECT_EQ(PlannedOrError(kConfigName), sources_.folder[kConfigName]);
  sources_.machine[kTokens] = "two\n";
  EXPECT_TRUE(PlannedOrError(kTokens).starts_with("credentials/admin.token differs"));
  sources_.machine["credentials/shop.token"] = "left behind";
  EXPECT_TRUE(PlannedOrError(kConfigName).starts_with("identity.shop.name differs"));
}

TEST_F(InstallPlan, TellsANewKeyFromAnotherClusterWithTheSameAuthority) {
  key_ = *tls::CreatePrivateKey();
  sources_.folder[kCertificate] = Issue(authority_);
  EXPECT_EQ(PlannedOrError(kCertificate), sources_.folder[kCertificate]);
  sources_.folder[kTokens] = "other\n";
  EXPECT_TRUE(PlannedOrError(kTokens).starts_with("it belongs to another cluster"));
}

}  // namespace
}  // namespace holdfast::cluster

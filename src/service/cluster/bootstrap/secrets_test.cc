#include "service/cluster/bootstrap/secrets.h"

#include <gtest/gtest.h>

#include "common/base/clock.h"
#include "common/tls/certificates.h"

namespace holdfast::cluster {
namespace {

constexpr Duration kDay = std::chrono::hours(24);

WantedCertificate ForApi() {
  return {"api-tls", {"locks.svc", "*.pods.locks.svc"}, false, true};
}

KubernetesObject Create(const WantedCertificate& wanted) {
  KubernetesObject secret = PlanCertificate({}, wanted, WallNow()).value();
  secret.version = "1";
  return secret;
}

Duration LifeLeft(const KubernetesObject& secret) {
  return tls::ValidityOf(secret.data.at("tls.crt"))->until - WallNow();
}

TEST(GeneratedSecrets, TheCertificateOfTheApiIsRenewedHalfwayWithItsKeyAndCa) {
  const KubernetesObject first = Create(ForApi());
  EXPECT_FALSE(MayHaveServed(first));
  EXPECT_LE(LifeLeft(first), 365 * kDay);
  EXPECT_EQ(PlanCertificate(first, ForApi(), WallNow() + 180 * kDay)->data, first.data);
  Entries renewed = PlanCertificate(first, ForApi(), WallNow() + 185 * kDay)->data;
  EXPECT_TRUE(tls::IsSignedBy(renewed["tls.crt"], first.data.at("ca.crt")));
  EXPECT_TRUE(tls::IsValidForHost(renewed["tls.crt"], "a.pods.locks.svc"));
  EXPECT_TRUE(tls::IsValidForHost(renewed["tls.crt"], "127.0.0.1"));
  EXPECT_NE(std::exchange(renewed["tls.crt"], first.data.at("tls.crt")), first.data.at("tls.crt"));
  EXPECT_EQ(renewed, first.data);
}

TEST(GeneratedSecrets, TheCertificateOfTheNodesLastsAsLongAsItsCa) {
  const WantedCertificate wanted{"node-tls", {"holdfast-node"}, true};
  const KubernetesObject secret = Create(wanted);
  EXPECT_GT(LifeLeft(secret), 3649 * kDay);
  EXPECT_EQ(PlanCertificate(secret, wanted, WallNow() + 3600 * kDay)->data, secret.data);
}

TEST(GeneratedSecrets, OtherNamesNeedAnotherCertificate) {
  const auto secret = PlanCertificate(Create(ForApi()), {"api-tls", {"locks.example"}}, WallNow());
  EXPECT_TRUE(tls::IsValidForHost(secret->data.at("tls.crt"), "locks.example"));
  EXPECT_FALSE(tls::IsValidForHost(secret->data.at("tls.crt"), "locks.svc"));
}

TEST(GeneratedSecrets, TenYearsAreShortenedUnlessTheSecretIsImmutableOrHasNoKeyOfItsCa) {
  KubernetesObject old = Create({"api-tls", ForApi().names, true});
  old.annotations.erase("holdfast/founded");
  const KubernetesObject shortened = PlanCertificate(old, ForApi(), WallNow()).value();
  EXPECT_LE(LifeLeft(shortened), 365 * kDay);
  EXPECT_TRUE(MayHaveServed(shortened));
  EXPECT_EQ(PlanCertificate(old, {"api-tls", ForApi().names}, WallNow())->data, old.data);
  KubernetesObject immutable = old;
  immutable.is_immutable = true;
  EXPECT_EQ(PlanCertificate(immutable, ForApi(), WallNow())->data, old.data);
  old.data.erase("ca.key");
  EXPECT_EQ(PlanCertificate(old, ForApi(), WallNow())->data, old.data);
}

TEST(GeneratedSecrets, ATokenLastsAsLongAsItsIdentity) {
  const KubernetesObject first = PlanTokens({}, {"admin", "billing"});
  EXPECT_NE(first.data.at("admin"), first.data.at("billing"));
  const KubernetesObject again = PlanTokens(PlanTokens(first, {"admin"}), {"admin", "billing"});
  EXPECT_EQ(again.data.at("admin"), first.data.at("admin"));
  EXPECT_NE(again.data.at("billing"), first.data.at("billing"));
}

}  // namespace
}  // namespace holdfast::cluster

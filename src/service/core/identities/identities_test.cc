// Tests the changes of identities, their repetition and their limits.
#include "service/core/identities/identities.h"

#include <memory>
#include <string>
#include <utility>

#include <gtest/gtest.h>

#include "service/core/limits.h"
#include "service/core/machine.h"

namespace holdfast::core {
namespace {

class IdentitiesTest : public testing::Test {
 protected:
  using enum IdentityAction;
  using enum IdentityResult;

  static auth::TokenHash Hash(std::size_t number) {
    return {static_cast<std::uint8_t>(number), static_cast<std::uint8_t>(number >> 8U),
            static_cast<std::uint8_t>(number >> 16U)};
  }
  IdentityResult Change(ChangeIdentity change) {
    const Batch batch{machine_->index() + 1,
                      1,
                      {},
                      machine_->wall() + Seconds(1),
                      {{"admin", "", std::move(change)}}};
    EXPECT_TRUE(machine_->Admit(batch.commands[0]).ok());
    Applied applied;
    machine_->Apply(batch, applied);
    if (reloads_) {
      Reload();
    }
    return std::get<IdentityChanged>(applied.outcomes[0]).result;
  }
  void Reload() {
    EXPECT_EQ(machine_->FindInconsistency(), "");
    std::string bytes;
    machine_->Save([&](std::string_view piece) { bytes += piece; });
    machine_ = Machine::Load(bytes).value();
  }
  IdentityResult Revoke(const std::string& name, std::size_t token) {
    return Change({.action = kRevokeToken, .name = name, .token_id = auth::TokenIdOf(Hash(token))});
  }
  IdentitiesView Page(const ListIdentities& query = {}) const {
    return std::get<IdentitiesView>(machine_->Answer(query, {}));
  }
  RevokedTokensView Revoked(const ListRevokedTokens& query = {}) const {
    return std::get<RevokedTokensView>(machine_->Answer(query, {}));
  }

  std::unique_ptr<Machine> machine_ = std::make_unique<Machine>(kFeatureLevelMax);
  bool reloads_ = true;
  const RightsPatch payments_{.namespaces = std::vector<std::string>{"payments"}};
};

TEST_F(IdentitiesTest, EveryChangeCanBeRepeated) {
  for (const ChangeIdentity& change :
       std::vector<ChangeIdentity>{{kAdd, "a", payments_, {Hash(1)}},
                                   {kAddOrUpdate, "a", {}, {Hash(2)}},
                                   {kSet, "a", payments_},
                                   {kAddToken, "a", {}, {Hash(3)}},
                                   {kRevokeToken, "a", {}, {}, auth::TokenIdOf(Hash(1))},
                                   {kRemove, "a"},
                                   {kImport, "b", {}, {Hash(4)}, {}, Id128{1}}}) {
    EXPECT_EQ(Change(change), kChanged) << change.Name();
    EXPECT_EQ(Change(change), kUnchanged) << change.Name();
  }
  EXPECT_EQ(machine_->identities_revision(), 7U);
}

TEST_F(IdentitiesTest, NoRepetitionBringsARevokedTokenBack) {
  const ChangeIdentity from_file{kImport, "a", {}, {Hash(1), Hash(2)}, {}, Id128{1}};
  Change(from_file);
  Revoke("a", 1);
  EXPECT_EQ(Change({kAddOrUpdate, "a", {}, {Hash(1)}}), kTokenRevoked);
  EXPECT_EQ(Change({kAdd, "b", {}, {Hash(1)}}), kTokenRevoked);
  Change({kRemove, "a"});
  EXPECT_EQ(Change(from_file), kUnchanged);
  EXPECT_EQ(Change({kAdd, "a", {}, {Hash(2)}}), kTokenRevoked);
  EXPECT_EQ(Change({kAddToken, "a", {}, {Hash(3)}}), kNoIdentity);
  EXPECT_TRUE(Page().identities.empty());
  EXPECT_TRUE(Page({.with_removed = true}).identities.at(0).removed);
  EXPECT_EQ(Change({kAdd, "a", {}, {Hash(3)}}), kChanged);
}

TEST_F(IdentitiesTest, ACopiedRevocationNeedsNoIdentityAndKeepsTheTimeOfTheLastChange) {
  Change({kAdd, "a", {}, {Hash(1), Hash(2), Hash(3)}});
  const WallTime changed_at = Page().identities.at(0).changed_at;
  const std::uint64_t revision = machine_->identities_revision();
  const ChangeIdentity copy{kRevokeTokens, "", {}, {Hash(3), Hash(9), Hash(1), Hash(1)}};
  EXPECT_EQ(Change(copy), kChanged);
  EXPECT_EQ(Change(copy), kUnchanged);
  const std::vector<IdentityRecord> for_fronts = machine_->identities().ChangedSince(revision);
  ASSERT_EQ(for_fronts.size(), 1U);
  ASSERT_EQ(for_fronts[0].tokens.size(), 1U);
  EXPECT_EQ(for_fronts[0].tokens[0].hash, Hash(2));
  EXPECT_EQ(for_fronts[0].changed_at, changed_at);
  EXPECT_EQ(Revoked().tokens, (std::vector{Hash(3), Hash(9), Hash(1)}));
  EXPECT_EQ(Change({kAdd, "b", {}, {Hash(9)}}), kTokenRevoked);

  const Id128 needs = machine_->DigestRestoreNeeds();
  Change({kRevokeTokens, "", {}, {Hash(10)}});
  EXPECT_NE(machine_->DigestRestoreNeeds(), needs) << "the next backup is due at once";
}

TEST_F(IdentitiesTest, RevokedTokensAreListedInPagesAndByPrefix) {
  reloads_ = false;
  std::vector<auth::TokenHash> tokens;
  for (std::size_t number = kRevokedTokensPageMax + 1; number > 0; --number) {
    tokens.push_back(Hash(number));
  }
  for (const ChangeIdentity& change : RevokeTokens(tokens, "copied")) {
    EXPECT_EQ(Change(change), kChanged);
  }
  RevokedTokensView page = Revoked();
  ASSERT_EQ(page.next, Hash(1));
  page.tokens.append_range(Revoked({.first = page.next}).tokens);
  EXPECT_EQ(page.tokens, tokens);
  EXPECT_EQ(Revoked({.first = Hash(70'000)}).tokens.front(), tokens.front());
  EXPECT_EQ(Revoked({.prefix = "ab0"}).tokens.size(), 8U);
  EXPECT_EQ(Revoked({.prefix = "07" + std::string(62, '0')}).tokens, std::vector{Hash(7)});
  EXPECT_FALSE(Check(ListRevokedTokens{.prefix = std::string(65, '0')}).ok());
  EXPECT_FALSE(Check(ListRevokedTokens{.prefix = "x"}).ok());
}

TEST_F(IdentitiesTest, TokensLeaveTheTimeOfTheLastChangeAloneAfterAnUpgrade) {
  for (const std::uint32_t level : {kCopiedRevocationsLevel - 1, kCopiedRevocationsLevel}) {
    machine_ = std::make_unique<Machine>(level);
    const auto moves_time = [this](const ChangeIdentity& change) {
      EXPECT_EQ(Change(change), kChanged);
      return Page({.with_removed = true}).identities.at(0).changed_at == machine_->wall();
    };
    const bool is_upgraded = level == kCopiedRevocationsLevel;
    EXPECT_TRUE(moves_time({kAdd, "a", {}, {Hash(1)}}));
    EXPECT_NE(moves_time({kAddToken, "a", {}, {Hash(2)}}), is_upgraded);
    EXPECT_NE(
        moves_time({.action = kRevokeToken, .name = "a", .token_id = auth::TokenIdOf(Hash(1))}),
        is_upgraded);
    EXPECT_TRUE(moves_time({kAddOrUpdate, "a", {}, {Hash(3)}}));
    EXPECT_TRUE(moves_time({kSet, "a", payments_}));
    EXPECT_TRUE(moves_time({kRemove, "a"}));
  }
}

TEST_F(IdentitiesTest, RevocationsAreNotCopiedDuringAnUpgrade) {
  machine_ = std::make_unique<Machine>(kCopiedRevocationsLevel - 1);
  const Command copy{"admin", "", ChangeIdentity{kRevokeTokens, "", {}, {Hash(1)}}};
  EXPECT_EQ(machine_->Admit(copy).error().code, ErrorCode::kUnsupported);
  EXPECT_FALSE(Revoked().supported);
}

TEST_F(IdentitiesTest, ARefusalChangesNothing) {
  Change({kAdd, "a", {.allow = std::vector<auth::Right>{{"x/"}}}, {Hash(1)}});
  Change({kAdd, "b", payments_, {Hash(2)}});
  const std::vector<IdentityRecord> before = Page().identities;
  EXPECT_EQ(Change({kAdd, "b", {}, {Hash(2)}}), kNameInUse);
  EXPECT_EQ(Change({kAdd, "b", payments_, {Hash(3)}}), kNameInUse);
  EXPECT_EQ(Change({kImport, "b", {}, {}, {}, Id128{1}}), kNameInUse);
  EXPECT_EQ(Change({kAddToken, "b", {}, {Hash(1)}}), kTokenInUse);
  EXPECT_EQ(Change({kSet, "a", {.role = auth::Role::kAdmin}}), kAdminWithAllow);
  EXPECT_EQ(Change({kRemove, "misspelled"}), kNoIdentity);
  EXPECT_EQ(Revoke("b", 1), kNoToken);
  EXPECT_EQ(Page({.with_removed = true}).identities, before);
}

TEST_F(IdentitiesTest, SettingOneRightKeepsTheOthers) {
  Change({kAdd, "a", payments_});
  Change({kSet, "a", {.scripts = false}});
  EXPECT_EQ(Page().identities.at(0).rights,
            (IdentityRights{.namespaces = {"payments"}, .scripts = false}));
}

TEST_F(IdentitiesTest, TheTokensOfAnIdentityAreLimited) {
  for (std::size_t i = 0; i <= kTokensPerIdentityMax; ++i) {
    EXPECT_EQ(Change({kAddOrUpdate, "a", {}, {Hash(i)}}),
              i < kTokensPerIdentityMax ? kChanged : kTooManyTokens);
  }
}

TEST_F(IdentitiesTest, IdentitiesNamesAndRevokedTokensAreLimited) {
  reloads_ = false;
  for (std::size_t i = 0; i < kIdentityNamesMax; ++i) {
    const ChangeIdentity add{kAdd, std::to_string(i), {}, {Hash(2 * i), Hash(2 * i + 1)}};
    if (i >= kIdentitiesMax) {
      ASSERT_EQ(Change(add), kTooManyIdentities);
      ASSERT_EQ(Change({kRemove, std::to_string(i - kIdentitiesMax)}), kChanged);
    }
    ASSERT_EQ(Change(add), kChanged);
  }
  Reload();
  ListIdentities query;
  std::size_t listed = 0;
  do {
    const IdentitiesView page = Page(query);
    listed += page.identities.size();
    query.first = page.next;
  } while (!query.first.empty());
  EXPECT_EQ(listed, kIdentitiesMax);
  EXPECT_EQ(Change({kRemove, std::to_string(kIdentityNamesMax - 1)}), kChanged);
  EXPECT_EQ(Change({kAdd, "new"}), kTooManyIdentities);
  EXPECT_EQ(Change({kAdd, "0", {}, {Hash(kIdentityNamesMax)}}), kTokenRevoked);
  EXPECT_EQ(Change({kAdd, "0", {}, {Hash(0)}}), kChanged);
}

}  // namespace
}  // namespace holdfast::core

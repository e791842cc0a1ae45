#include "wire/messages/sasl.h"

#include "wire/describe.h"

namespace quorate::wire {

void Describe(Fields& f, SaslHandshakeRequest& m) { f("Mechanism", m.mechanism); }

QUORATE_WIRE_MESSAGE(SaslHandshakeRequest)

void Describe(Fields& f, SaslHandshakeResponse& m) {
  f("ErrorCode", m.error_code);
  f("Mechanisms", m.mechanisms);
}

QUORATE_WIRE_MESSAGE(SaslHandshakeResponse)

void Describe(Fields& f, SaslAuthenticateRequest& m) { f("AuthBytes", m.auth_bytes, kBytes); }

QUORATE_WIRE_MESSAGE(SaslAuthenticateRequest)

void Describe(Fields& f, SaslAuthenticateResponse& m) {
  f("ErrorCode", m.error_code);
  f("ErrorMessage", m.error_message);
  f("AuthBytes", m.auth_bytes, kBytes);
  f("SessionLifetimeMs", m.session_lifetime_ms, Since(1));
}

QUORATE_WIRE_MESSAGE(SaslAuthenticateResponse)

void Describe(Fields& f, DescribeUserScramCredentialsRequest::UserName& m) { f("Name", m.name); }

void Describe(Fields& f, DescribeUserScramCredentialsRequest& m) { f("Users", m.users); }

QUORATE_WIRE_MESSAGE(DescribeUserScramCredentialsRequest)

void Describe(Fields& f, DescribeUserScramCredentialsResponse::CredentialInfo& m) {
  f("Mechanism", m.mechanism);
  f("Iterations", m.iterations);
}

void Describe(Fields& f, DescribeUserScramCredentialsResponse::DescribeUserScramCredentialsResult& m) {
  f("User", m.user);
  f("ErrorCode", m.error_code);
  f("ErrorMessage", m.error_message);
  f("CredentialInfos", m.credential_infos);
}

void Describe(Fields& f, DescribeUserScramCredentialsResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("ErrorCode", m.error_code);
  f("ErrorMessage", m.error_message);
  f("Results", m.results);
}

QUORATE_WIRE_MESSAGE(DescribeUserScramCredentialsResponse)

void Describe(Fields& f, AlterUserScramCredentialsRequest::ScramCredentialDeletion& m) {
  f("Name", m.name);
  f("Mechanism", m.mechanism);
}

void Describe(Fields& f, AlterUserScramCredentialsRequest::ScramCredentialUpsertion& m) {
  f("Name", m.name);
  f("Mechanism", m.mechanism);
  f("Iterations", m.iterations);
  f("Salt", m.salt, kBytes);
  f("SaltedPassword", m.salted_password, kBytes);
}

void Describe(Fields& f, AlterUserScramCredentialsRequest& m) {
  f("Deletions", m.deletions);
  f("Upsertions", m.upsertions);
}

QUORATE_WIRE_MESSAGE(AlterUserScramCredentialsRequest)

void Describe(Fields& f, AlterUserScramCredentialsResponse::AlterUserScramCredentialsResult& m) {
  f("User", m.user);
  f("ErrorCode", m.error_code);
  f("ErrorMessage", m.error_message);
}

void Describe(Fields& f, AlterUserScramCredentialsResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("Results", m.results);
}

QUORATE_WIRE_MESSAGE(AlterUserScramCredentialsResponse)

}  // namespace quorate::wire

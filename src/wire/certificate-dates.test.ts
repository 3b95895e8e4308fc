// @module-tag quick
import { expect, test } from "vitest";
import { makeAuthority } from "../../test/support/certificates.ts";
import { CertificateDates } from "./certificate-dates.ts";

const startMs = 1000 * Math.floor(Date.now() / 1000);
const day = (days: number): number => startMs + days * 86_400_000;
const until = (days: number) => ({ notAfter: new Date(day(days)) });
const root = await makeAuthority();
const upper = await root.intermediate("Upper", until(10));
const lower = await upper.intermediate("Lower", until(20));
const { cert } = await lower.issue({ name: "leaf", ...until(30) });
const old = await root.intermediate("Old", until(5));

test.each([
  ["the first CA of its chain to expire", { cert, ca: root.ca }, 10, "cert"],
  ["its issuer, if the other end's trust anchor is unknown", { cert }, 20, "cert"],
  ["its trusted issuer, whatever is above that", { cert, ca: lower.own + root.ca }, 20, "cert"],
  [
    "its chain, beside a certificate that it does not need",
    { cert: cert + old.own, ca: root.ca },
    10,
    "cert",
  ],
  ["the last CA of the CA file", { ca: old.own + lower.own }, 20, "ca"],
])("a credential ends with %s", (_, credentials, days, part) => {
  const dates = new CertificateDates("tls", credentials);
  expect(dates.faultAt(day(days))).toBe(null);
  expect(dates.faultAt(day(days) + 1)).toEqual({
    part,
    text: expect.stringContaining("CA that expired"),
  });
  expect(dates.faultAt(day(-2))?.text).toContain("is not valid before");
});

test("each file shows its earliest expiry", () => {
  expect(new CertificateDates("tls", { cert, ca: root.ca + old.own }).expiries).toMatchObject([
    { file: "tls-cert", kind: "leaf", endMs: day(30) },
    { file: "tls-cert", kind: "authority", endMs: day(10) },
    { file: "tls-ca", kind: "authority", endMs: day(5) },
  ]);
});

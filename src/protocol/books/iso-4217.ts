/**
 * The decimals of currencies: the minor units in list one of ISO 4217, as published on 25 June 2024, and the later XCG.
 * `Intl` has only those with which prices are shown, which are fewer for HUF or IDR, and change with Node.js.
 */

/** By decimals. Metals and other units that have no minor unit are not listed. */
const codes = [
  "BIF CLP DJF GNF ISK JPY KMF KRW PYG RWF UGX UYI VND VUV XAF XOF XPF",
  "",
  `AED AFN ALL AMD ANG AOA ARS AUD AWG AZN BAM BBD BDT BGN BMD BND BOB BOV BRL BSD BTN BWP BYN BZD CAD CDF CHE CHF CHW
   CNY COP COU CRC CUC CUP CVE CZK DKK DOP DZD EGP ERN ETB EUR FJD FKP GBP GEL GHS GIP GMD GTQ GYD HKD HNL HTG HUF IDR
   ILS INR IRR JMD KES KGS KHR KPW KYD KZT LAK LBP LKR LRD LSL MAD MDL MGA MKD MMK MNT MOP MRU MUR MVR MWK MXN MXV MYR
   MZN NAD NGN NIO NOK NPR NZD PAB PEN PGK PHP PKR PLN QAR RON RSD RUB SAR SBD SCR SDG SEK SGD SHP SLE SOS SRD SSP STN
   SVC SYP SZL THB TJS TMT TOP TRY TTD TWD TZS UAH USD USN UYU UZS VED VES WST XCD XCG YER ZAR ZMW ZWG`,
  "BHD IQD JOD KWD LYD OMR TND",
  "CLF UYW",
];

/** Nobody writes so many decimals by chance, whereas `"1.5 BTC"` says nothing about the smallest unit. */
const statedDecimalsMin = 6;

/**
 * The decimals of a currency without a chart: those of ISO 4217, or for another code the written ones, if they are many.
 * Otherwise they are unknown.
 */
export function usualDecimals(code: string, written: number): number | undefined {
  const decimals = /^[A-Z]{3}$/.test(code) ? codes.findIndex((list) => list.includes(code)) : -1;
  if (decimals >= 0) return decimals;
  return written >= statedDecimalsMin ? written : undefined;
}

/** The books that 0.3.0 stored at level 5. */
import { test } from "vitest";
import { testBookSets } from "./book-set-tests.ts";

testBookSets("0514db22", test);

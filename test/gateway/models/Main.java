// Uses the generated models as an application would: it sets only the fields that it needs.
package models;

import com.fasterxml.jackson.databind.ObjectMapper;
import java.net.URI;
import java.net.URLEncoder;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;

public class Main {
    static final ObjectMapper json = new ObjectMapper();
    static final HttpClient client = HttpClient.newHttpClient();
    static String book;

    static String send(String method, String path, Object body) throws Exception {
        var request = HttpRequest.newBuilder(URI.create(book + path))
            .header("Content-Type", "application/json")
            .header("Authorization", "Bearer " + System.getenv("PACIOLI_TOKEN"))
            .method(method, HttpRequest.BodyPublishers.ofString(json.writeValueAsString(body)));
        var answer = client.send(request.build(), HttpResponse.BodyHandlers.ofString());
        if (answer.statusCode() >= 300) throw new IllegalStateException(answer.body());
        return answer.body();
    }

    static void post(String key, NewEntry entry) throws Exception {
        entry.setKey(key);
        var posted = json.readValue(send("PUT", "/entries/" + URLEncoder.encode(key, "UTF-8"), entry), Posted.class);
        if (!posted.getKey().equals(key)) throw new IllegalStateException(posted.getKey());
    }

    public static void main(String[] args) throws Exception {
        book = args[0];
        var line = new Line();
        line.setDebit("bank");
        line.setCredit("wallets:ada");
        line.setAmount("1.5000 USD");
        var entry = new NewEntry();
        entry.setLines(new Line[] {line});
        post("INV/2026/1", entry);
        entry.setHold(new Hold());
        Action[] actions = {null, Action.CAPTURE, Action.RELEASE};
        for (int at = 0; at < actions.length; at++) {
            post("hold/" + at, entry);
            var end = new NewEntry();
            end.setSettles("hold/" + at);
            end.setAction(actions[at]);
            post("end/" + at, end);
        }
        var settings = new Settings();
        settings.setFrozen(true);
        send("PATCH", "/accounts/wallets:ada", settings);
        var chart = new ChartPart();
        chart.setAccounts(java.util.Map.of("wallets:*", new RulePart()));
        send("PUT", "/chart", chart);
    }
}

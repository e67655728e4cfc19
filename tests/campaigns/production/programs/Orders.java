import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;

class Orders {
    public static void main(String[] args) throws InterruptedException {
        var client = HttpClient.newHttpClient();
        var body = HttpRequest.BodyPublishers.ofString("java");
        var request = HttpRequest.newBuilder(URI.create(args[0])).timeout(Duration.ofSeconds(3)).POST(body).build();
        for (;; Thread.sleep(500)) {
            long began = System.currentTimeMillis();
            Object result;
            try {
                result = client.send(request, HttpResponse.BodyHandlers.discarding()).statusCode();
            } catch (IOException error) {
                result = error.getClass().getSimpleName();
            }
            System.out.println("order " + began + " " + System.currentTimeMillis() + " " + result);
        }
    }
}

package example;

import static org.springframework.core.NestedExceptionUtils.getMostSpecificCause;

import java.lang.System.Logger.Level;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.springframework.core.io.FileSystemResource;
import org.springframework.vault.authentication.TokenAuthentication;
import org.springframework.vault.client.ClientHttpRequestFactoryFactory;
import org.springframework.vault.client.VaultClient;
import org.springframework.vault.client.VaultClientResponseException;
import org.springframework.vault.client.VaultEndpoint;
import org.springframework.vault.core.VaultTemplate;
import org.springframework.vault.support.ClientOptions;
import org.springframework.vault.support.SslConfiguration;
import org.springframework.vault.support.SslConfiguration.KeyStoreConfiguration;
import tools.jackson.databind.json.JsonMapper;

/** Prints a secret from Vault. Uses the token from the init container, and renews it. */
public class Main {
    private static final System.Logger LOG = System.getLogger("example");

    private record TokenFile(String clientToken, String vaultAddr) {}

    static void main() {
        String directory = System.getenv().getOrDefault("CREDENTIALS_PATH", "/var/run/secrets/boostport.com");
        VaultTemplate vault = connect(Path.of(directory));
        IO.println(vault.opsForVersionedKeyValue("secret").get("sample").getRequiredData().get("message"));

        renewToken(vault, Executors.newSingleThreadScheduledExecutor());
        // Your application does its work here.
    }

    private static VaultTemplate connect(Path directory) {
        TokenFile file = new JsonMapper().readValue(directory.resolve("vault-token"), TokenFile.class);
        SslConfiguration tls = SslConfiguration.unconfigured();
        Path ca = directory.resolve("ca.crt");
        if (Files.exists(ca)) {
            tls = tls.withTrustStore(KeyStoreConfiguration.of(new FileSystemResource(ca)).withStoreType("PEM"));
        }
        VaultClient client = VaultClient.builder()
                .requestFactory(ClientHttpRequestFactoryFactory.create(new ClientOptions(), tls))
                .endpoint(VaultEndpoint.from(file.vaultAddr()))
                .build();
        // Pass the token as text: Spring may revoke a LoginToken when the process ends.
        return new VaultTemplate(client, new TokenAuthentication(file.clientToken()));
    }

    /**
     * Ends the process when Vault refuses to renew the token. Spring's LifecycleAwareSessionManager would keep it running,
     * and by default stops renewing after any error.
     */
    private static void renewToken(VaultTemplate vault, ScheduledExecutorService scheduler) {
        long seconds = 5;
        try {
            // Do not use the lease in vault-token: it is out of date after a restart.
            Number lease = (Number) vault.write("auth/token/renew-self").getAuth().get("lease_duration");
            seconds = Math.max(lease.longValue() / 2, 1);
        } catch (RuntimeException error) {
            LOG.log(Level.WARNING, "The token is not renewed: " + getMostSpecificCause(error));
            if (error instanceof VaultClientResponseException response
                    && (response.getStatusCode().value() == 400 || response.getStatusCode().value() == 403)) {
                System.exit(1);
            }
        }
        scheduler.schedule(() -> renewToken(vault, scheduler), seconds, TimeUnit.SECONDS);
    }
}

<?php

function account(int $card, string $pin): array
{
    $directory = ldap_connect(setting('directory', 'url'));
    ldap_set_option($directory, LDAP_OPT_PROTOCOL_VERSION, 3);
    ldap_set_option($directory, LDAP_OPT_NETWORK_TIMEOUT, (int) setting('directory', 'timeout'));
    ldap_set_option($directory, LDAP_OPT_TIMEOUT, (int) setting('directory', 'timeout'));
    if ($pin === '' || !@ldap_bind($directory, "uid=$card,ou=readers,dc=library", $pin)) {
        if ($pin === '' || ldap_errno($directory) === 49) {
            return refuse(403);
        }
        throw new RuntimeException('sign-in failed: ' . ldap_error($directory));
    }
    if (!session_start()) {
        throw new RuntimeException('no session');
    }
    $_SESSION['card'] = $card;
    return query(
        'SELECT title, due FROM loans JOIN titles ON titles.id = title_id WHERE card = ? AND returned IS NULL',
        [$card],
    );
}
